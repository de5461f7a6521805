package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// maxRabbitFiles and maxIncludeDepth end includes that lead in a circle.
	maxRabbitFiles  = 1000
	maxIncludeDepth = 8
	// maxReplacements bounds the work for one value with $(NAME), whose names may lead in a circle.
	maxReplacements = 100
)

// rabbitFiles finds RabbitMQ's files, and gathers what they and its variables say into one list.
// As in RabbitMQ, rabbitmq.conf comes first, then conf.d, then the Erlang terms, and a later
// setting replaces an earlier one.
type rabbitFiles struct {
	c   *Config
	src Sources

	dir     string // where the files are that no variable names; "": nowhere
	hasMain bool   // the main file of dir has been read

	names   []string                 // of the files that were read
	entries []rabbitEntry            // in order, with keys that are given twice
	erlang  []rabbitText             // files whose terms apply after all entries
	envFile map[string]shellVariable // of rabbitmq-env.conf, without RABBITMQ_
}

type rabbitText struct{ name, text string }

func newRabbitFiles(c *Config, src Sources) *rabbitFiles {
	if src.Read == nil {
		src.Read = os.ReadFile
	}
	return &rabbitFiles{c: c, src: src, dir: src.RabbitDir}
}

func (f *rabbitFiles) text(name string) (string, error) {
	data, err := f.src.Read(name)
	if err != nil {
		return "", fmt.Errorf("the configuration file cannot be read: %w", err)
	}
	return string(data), nil
}

// withNewlines converts a file whose lines end with a carriage return alone. Its first comment
// would hide all that follows.
func withNewlines(text string) string {
	if strings.Contains(text, "\n") {
		return text
	}
	return strings.ReplaceAll(text, "\r", "\n")
}

func (f *rabbitFiles) note(place, key, why string) {
	f.c.Ignored = append(f.c.Ignored, Ignored{place, key, why})
}

// nameFolder takes the folder that the operator has named for RabbitMQ's.
func (f *rabbitFiles) nameFolder(name string) error {
	for _, file := range []string{"rabbitmq.conf", "rabbitmq.config", "advanced.config", "conf.d", "enabled_plugins", "rabbitmq-env.conf"} {
		if _, err := os.Stat(filepath.Join(name, file)); !errors.Is(err, fs.ErrNotExist) {
			f.dir = name
			return nil
		}
	}
	return fmt.Errorf("the configuration file cannot be read: %s is a directory, and has none of RabbitMQ's files", name)
}

// nameFile takes the file that the operator has named. The files beside RabbitMQ's main file
// belong to it: without them, a restriction in conf.d or advanced.config would be lost.
func (f *rabbitFiles) nameFile(name, text string) error {
	if base := filepath.Base(name); f.dir == "" && (base == "rabbitmq.conf" || base == "rabbitmq.config") {
		f.dir, f.hasMain = filepath.Dir(name), true
	}
	return f.add(name, text, 0)
}

// apply reads what has not been read, and applies all of it.
func (f *rabbitFiles) apply() error {
	for _, step := range []func() error{f.readEnvFile, f.readMain, f.readAdditional, f.readAdvanced, f.resolve, f.readTerms, f.readErlangArgs, f.readPlugins} {
		if err := step(); err != nil {
			return err
		}
	}
	f.readListener()
	f.classifyVariables()
	if len(f.entries) > 0 {
		if err := f.closeEmptyValues(); err != nil {
			return err
		}
		if err := f.c.applyRabbit(cmp.Or(strings.Join(f.names, ", "), "environment"), f.entries); err != nil {
			return err
		}
	}
	user, err := f.defaultUser()
	if err != nil {
		return err
	}
	return f.c.applyRabbitEnv(func(name string) (string, bool) {
		if value, ok := user[name]; ok {
			return value, true
		}
		return f.src.Getenv(name)
	})
}

// exists reports whether there is a file with that name. One that cannot be looked at counts,
// so that reading it stops the start.
func (f *rabbitFiles) exists(name string) bool {
	info, err := os.Stat(name)
	if err == nil && info.IsDir() {
		f.note(name, filepath.Base(name), "it is a directory, as Docker makes one for a mount whose file is missing")
		return false
	}
	return !errors.Is(err, fs.ErrNotExist)
}

// find returns the file that the variable names, or else the one in f.dir, or "" if it does
// not exist. RabbitMQ starts without it, too.
func (f *rabbitFiles) find(variable, file string) string {
	name := f.variable(variable)
	switch {
	case name != "" && f.exists(name):
		return name
	case name != "":
		f.note("environment", rabbitPrefix+variable, "there is no file "+name)
	case f.dir != "" && f.exists(filepath.Join(f.dir, file)):
		return filepath.Join(f.dir, file)
	}
	return ""
}

// readMain reads rabbitmq.conf or rabbitmq.config. The variable may leave out the extension.
func (f *rabbitFiles) readMain() error {
	named := f.variable("CONFIG_FILE")
	if named == "" && (f.dir == "" || f.hasMain) {
		return nil
	}
	stem := cmp.Or(named, filepath.Join(f.dir, "rabbitmq"))
	candidates := []string{stem + ".config", stem + ".conf"}
	if info, err := os.Stat(named); err == nil && !info.IsDir() {
		candidates = []string{named}
	}
	switch found := slices.DeleteFunc(candidates, func(name string) bool { return !f.exists(name) }); {
	case len(found) > 1 && !f.wasRead(found[1]):
		f.note(found[1], filepath.Base(found[1]), "as in RabbitMQ, "+found[0]+" is read in its place")
		fallthrough
	case len(found) > 0:
		return f.readOnce(found[0])
	case named != "":
		f.note("environment", rabbitPrefix+"CONFIG_FILE", "there is no file "+named)
	}
	return nil
}

// readAdditional reads conf.d, or the folder or pattern that the variable names.
func (f *rabbitFiles) readAdditional() error {
	named := f.variable("CONFIG_FILES")
	if named == "" && f.dir == "" {
		return nil
	}
	dir, pattern := filepath.Join(f.dir, "conf.d"), "*.conf"
	if info, err := os.Stat(named); err == nil && info.IsDir() {
		dir, pattern = named, "*"
	} else if named != "" {
		dir, pattern = filepath.Split(named)
	}
	names, err := matchingFiles(dir, pattern)
	if err != nil {
		return err
	}
	if len(names) == 0 && named != "" {
		f.note("environment", rabbitPrefix+"CONFIG_FILES", "there is no file "+named)
	}
	for _, name := range names {
		if err := f.readOnce(name); err != nil {
			return err
		}
	}
	return nil
}

// matchingFiles returns the files of dir that match, in the order of their names. Unlike
// filepath.Glob, it does not take a folder that cannot be read for an empty one.
func matchingFiles(dir, pattern string) (names []string, err error) {
	dirs := []string{cmp.Or(dir, ".")}
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && strings.ContainsAny(dir, "*?[") {
		if dirs, err = filepath.Glob(filepath.Clean(dir)); err != nil {
			return nil, fmt.Errorf("%q: %w", dir, err)
		}
	}
	for _, dir := range dirs {
		if info, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
			continue
		}
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, fmt.Errorf("the configuration files cannot be read: %w", err)
		}
		for _, e := range entries {
			match, err := filepath.Match(pattern, e.Name())
			if err != nil {
				return nil, fmt.Errorf("%q: %w", pattern, err)
			}
			name := filepath.Join(dir, e.Name())
			if info, err := os.Stat(name); match && (err != nil || !info.IsDir()) { // Kubernetes links to folders
				names = append(names, name)
			}
		}
	}
	return names, nil
}

func (f *rabbitFiles) readAdvanced() error {
	if name := f.find("ADVANCED_CONFIG_FILE", "advanced.config"); name != "" {
		return f.readOnce(name)
	}
	return nil
}

func (f *rabbitFiles) wasRead(name string) bool {
	info, err := os.Stat(name)
	return err == nil && slices.ContainsFunc(f.names, func(read string) bool {
		other, err := os.Stat(read)
		return err == nil && os.SameFile(info, other)
	})
}

func (f *rabbitFiles) readOnce(name string) error {
	if f.wasRead(name) {
		return nil
	}
	text, err := f.text(name)
	if err != nil {
		return err
	}
	return f.add(name, text, 0)
}

// add takes the text of a file in either format, and the files that it includes.
func (f *rabbitFiles) add(name, text string, depth int) error {
	if f.names = append(f.names, name); len(f.names) > maxRabbitFiles || depth > maxIncludeDepth {
		return fmt.Errorf("%s: there are too many files; does one include itself?", name)
	}
	if text = withNewlines(text); filepath.Ext(name) == ".config" && !rabbitSetsKey(text) || isErlang(text) {
		f.erlang = append(f.erlang, rabbitText{name, text})
		return nil
	}
	lines, err := parseRabbitConf(text)
	if err != nil {
		return fmt.Errorf("%s:%w", name, err)
	}
	for _, l := range lines {
		place := fmt.Sprintf("%s:%d", name, l.number)
		if l.key == "" {
			err = f.include(place, besides(name, l.value), depth+1)
		} else if file, ok := strings.CutPrefix(l.value, "$(<"); ok && strings.HasSuffix(file, ")") {
			l.value, err = f.secret(place, besides(name, strings.TrimSpace(strings.TrimSuffix(file, ")"))))
		}
		if err != nil {
			return err
		}
		if l.key != "" {
			f.entries = append(f.entries, rabbitEntry{place, l.key, l.value})
		}
	}
	return nil
}

// rabbitSetsKey reports whether a text has the lines of a rabbitmq.conf.
func rabbitSetsKey(text string) bool {
	lines, err := parseRabbitConf(text)
	return err == nil && len(lines) > 0
}

// besides resolves a path that a file names.
func besides(file, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(filepath.Dir(file), path)
}

func (f *rabbitFiles) include(place, pattern string, depth int) error {
	names, err := matchingFiles(filepath.Split(pattern))
	if err != nil {
		return fmt.Errorf("%s: include: %s", place, oneLine(err.Error()))
	}
	if len(names) == 0 {
		f.note(place, "include", "there is no file "+pattern)
	}
	for _, name := range names {
		text, err := f.text(name)
		if err != nil {
			return err
		}
		if err := f.add(name, text, depth); err != nil {
			return err
		}
	}
	return nil
}

// secret reads a file that holds one value.
func (f *rabbitFiles) secret(place, name string) (string, error) {
	data, err := f.src.Read(name)
	if err != nil {
		return "", fmt.Errorf("%s: %s", place, oneLine(err.Error()))
	}
	if !utf8.Valid(data) {
		return "", fmt.Errorf("%s: %q is not UTF-8", place, name)
	}
	return strings.TrimRight(strings.TrimPrefix(string(data), byteOrderMark), "\r\n"), nil
}

func oneLine(text string) string { return strings.ReplaceAll(text, "\n", " ") }

var rabbitReference = regexp.MustCompile(`\$\(([^)]*)\)`)

// resolve keeps the last value of each key, and replaces $(NAME) in it by the value of the key
// or else of the variable with that name.
func (f *rabbitFiles) resolve() error {
	last := map[string]rabbitEntry{}
	for _, e := range f.entries {
		last[e.key] = e
	}
	values, kept := map[string]string{}, f.entries[:0]
	for _, e := range f.entries {
		if _, seen := values[e.key]; !seen {
			values[e.key], kept = last[e.key].value, append(kept, last[e.key])
		}
	}
	f.entries = kept
	for i, e := range f.entries {
		value, err := f.expand(e.value, values)
		if err != nil {
			return fmt.Errorf("%s: %s: %w", e.place, strings.ReplaceAll(e.key, "\x00", "."), err)
		}
		if !strings.HasPrefix(e.key, "auth_ldap.queries.") { // where a comment ends with its line
			value = oneLine(value)
		}
		f.entries[i].value = value
	}
	return nil
}

func (f *rabbitFiles) expand(value string, keys map[string]string) (string, error) {
	for range maxReplacements {
		at := rabbitReference.FindStringSubmatchIndex(value)
		if at == nil {
			return value, nil
		}
		name := strings.TrimSpace(value[at[2]:at[3]])
		text, ok := keys[name]
		if !ok {
			if text, ok = f.src.Getenv(name); !ok {
				return "", fmt.Errorf("the environment has no variable %.60q, which the value asks for with $(...)", name)
			}
		}
		value = value[:at[0]] + text + value[at[1]:]
	}
	return "", errors.New("the names in $(...) lead in a circle")
}

// closeEmptyValues keeps an empty value from counting as none, for which the default is the
// password guest and every permission.
func (f *rabbitFiles) closeEmptyValues() error {
	for i, e := range f.entries {
		switch {
		case e.value != "":
		case e.key == "default_user" || e.key == "default_pass":
			if f.variable(strings.ToUpper(e.key)) == "" {
				return fmt.Errorf("%s: %s: the value is empty", e.place, e.key)
			}
		case strings.HasPrefix(e.key, "default_permissions."):
			f.entries[i].value = "^$"
		}
	}
	return nil
}
