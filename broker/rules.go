package broker

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// HTTPRules say what the management API serves, and to whom. The zero value restricts nothing.
type HTTPRules struct {
	// PathPrefix, such as "/mq", comes before the paths of the API and of the web page. /metrics,
	// /livez and /readyz also work without it.
	PathPrefix string
	// NoPasswords refuses logins with a name and a password, so that users need a token or a
	// certificate. NoPagePasswords does so only on the web page, and only if it offers a login
	// with a provider.
	NoPasswords, NoPagePasswords bool
	// SessionAge is the time after which a login on the web page ends. 0 or more than 12 hours
	// means 12 hours.
	SessionAge time.Duration
	// Headers are added to every answer, such as Strict-Transport-Security. The web page keeps its
	// own Referrer-Policy, and sends its own Content-Security-Policy as well.
	Headers map[string]string
	// MetricsLogin requires a user with the tag monitoring for the paths below /metrics.
	MetricsLogin bool
	// MetricsApart takes these paths out of ManagementHandler, so that only ServeMetrics and
	// ServeMetricsTLS have them.
	MetricsApart bool
}

var pathPrefix = regexp.MustCompile(`^(/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)*$`)

// checkRules checks the fields that restrict logins.
func (c *Config) checkRules() error {
	if !pathPrefix.MatchString(c.HTTPRules.PathPrefix) {
		return fmt.Errorf("broker: the path prefix %.60q is not like /mq or /tools/mq, with letters, digits and -._~ between the slashes", c.HTTPRules.PathPrefix)
	}
	known := []string{"PLAIN", "AMQPLAIN", "EXTERNAL"}
	for _, m := range c.Mechanisms {
		if !slices.Contains(known, m) {
			return fmt.Errorf("broker: %.40q in Mechanisms is none of %s", m, strings.Join(known, ", "))
		}
	}
	return nil
}
