// Package config computes the broker's effective configuration from four sources. In
// rising order of precedence these are defaults, a TOML file, environment variables
// (WARREN_*) and command-line flags.
//
// Every setting is one row of one table (settings.go) and is parsed and checked by the
// same code whatever its source. An error is one line that names the place (file and key,
// variable or flag). The source with the highest precedence wins, except that users and
// vhosts are merged from all sources. The vhost / always exists; the user guest exists
// only as long as no user is configured.
//
// The package itself reads neither flags nor the environment. The caller passes both in,
// so that two configurations can exist in one process. It is used from one goroutine.
package config
