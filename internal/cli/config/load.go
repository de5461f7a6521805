package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/platform/nearest"
)

// FileEnv is the environment variable that names the configuration file.
const FileEnv = envPrefix + "CONFIG"

// envPrefix begins the names of the variables that have settings.
const envPrefix = "WARREN_"

// Sources are the sources from which Load takes values. The zero value gives the
// defaults.
type Sources struct {
	File   string                            // path of the TOML file, or of a file or folder of RabbitMQ; "" means WARREN_CONFIG, which may be missing too
	Getenv func(string) (string, bool)       // os.LookupEnv, or nil for no environment
	Env    []string                          // os.Environ(), to find misspelled variables
	Flags  map[string][]string               // flag name without dashes -> values; only flags that were given
	Read   func(name string) ([]byte, error) // os.ReadFile if nil

	// RabbitDir is where RabbitMQ's container image has its configuration. What is there
	// applies on top of File. It is "" outside of the image, where such a folder may belong to
	// a RabbitMQ on the same machine.
	RabbitDir string
}

// Load returns the effective configuration. Its error is one line that says which file
// and key, variable or flag is wrong, and why.
func Load(src Sources) (*Config, error) {
	c := base()
	if src.Getenv == nil {
		src.Getenv = func(string) (string, bool) { return "", false }
	}
	file := src.File
	if file == "" {
		file, _ = src.Getenv(FileEnv)
	}
	rabbit := newRabbitFiles(c, src)
	if file != "" {
		if err := c.loadFile(file, rabbit); err != nil {
			return nil, err
		}
	}
	if err := c.chooseWhere(); err != nil {
		return nil, err
	}
	if err := rabbit.apply(); err != nil {
		return nil, err
	}
	for _, s := range Settings() {
		if v, _ := src.Getenv(s.Env); v != "" { // an empty variable counts as not set, because compose files set them like that
			if err := c.apply(s, splitEnv(s, v), s.Env); err != nil {
				return nil, err
			}
		}
	}
	if err := c.chooseWhere(); err != nil {
		return nil, err
	}
	for _, s := range Settings() {
		if values, ok := src.Flags[s.Flag]; ok {
			if err := c.apply(s, slices.Clone(values), "--"+s.Flag); err != nil {
				return nil, err
			}
		}
	}
	if err := c.chooseWhere(); err != nil {
		return nil, err
	}
	c.complete()
	c.noteMisspelled(src.Env)
	return c, c.check()
}

// noteMisspelled adds variables to c.Ignored that look like settings. It leaves out what Kubernetes sets for services with
// names like warren: WARREN_SERVICE_HOST, WARREN_PORT and others.
func (c *Config) noteMisspelled(env []string) {
	var known []string
	for _, s := range Settings() {
		known = append(known, strings.TrimPrefix(s.Env, envPrefix))
	}
	for _, variable := range env {
		name, _, _ := strings.Cut(variable, "=")
		short, ours := strings.CutPrefix(name, envPrefix)
		if !ours || slices.Contains(known, short) || name == FileEnv || name == envPrefix+"IMAGE" ||
			strings.Contains(name, "_SERVICE_") || strings.Contains(name, "_PORT") {
			continue
		}
		if near := nearest.Word(short, known); near != "" {
			c.Ignored = append(c.Ignored, Ignored{"environment", name, "did you mean " + envPrefix + near + "?"})
		}
	}
}

// chooseWhere decides between a data directory and memory after each kind of source. If a
// source names one of them, it overrides the other one from an earlier source. A source
// that asks for both is an error.
func (c *Config) chooseWhere() error {
	data, memory := c.origin["data"], c.origin["memory"]
	newData, newMemory := data != c.seenData, memory != c.seenMemory
	c.seenData, c.seenMemory = data, memory
	switch {
	case newData && newMemory && c.Memory:
		return fmt.Errorf("%s and %s cannot be combined: one names a directory, and the other uses none", data, memory)
	case newData && !newMemory && c.Memory:
		c.Memory = false
		delete(c.origin, "memory")
		c.seenMemory = ""
	}
	return nil
}

// apply sets one value and records where it came from. For a setting that is merged from
// all sources, it records all places.
func (c *Config) apply(s Setting, values []string, place string) error {
	if !s.List && len(values) != 1 {
		return fmt.Errorf("%s: want one value, got %d", place, len(values))
	}
	if err := s.set(c, values); err != nil {
		return fmt.Errorf("%s: %w", place, err)
	}
	if s.Key == "vhosts" && c.origin[s.Key] != "" {
		place = c.origin[s.Key] + ", " + place
	}
	c.origin[s.Key] = place
	return nil
}

// splitEnv splits a list at commas. Passwords that contain a comma have to be in the
// file.
func splitEnv(s Setting, value string) []string {
	if !s.List {
		return []string{value}
	}
	var out []string
	for part := range strings.SplitSeq(value, ",") {
		if part = strings.TrimSpace(part); part != "" {
			out = append(out, part)
		}
	}
	return out
}

// loadFile applies a TOML file. It leaves a file or folder of RabbitMQ to rabbit.
func (c *Config) loadFile(name string, rabbit *rabbitFiles) error {
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return rabbit.nameFolder(name)
	}
	text, err := rabbit.text(name)
	if err != nil {
		return err
	}
	if filepath.Base(name) == "rabbitmq.conf" || filepath.Base(name) == "rabbitmq.config" {
		return rabbit.nameFile(name, text)
	}
	if err := c.applyFile(name, text); err != nil {
		if isRabbitConf(name, text) || isErlang(text) {
			*c = *base() // the file is applied first, so nothing else is lost
			return rabbit.nameFile(name, text)
		}
		if hint := rabbitFile(name, text); hint != "" {
			return fmt.Errorf("%s: %s", name, hint)
		}
		return err
	}
	return nil
}
