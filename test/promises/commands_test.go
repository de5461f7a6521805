package promises

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestCommands(t *testing.T) {
	t.Parallel()
	recordedPromise(t, "commands", probeCommands).compare(probeCommands(t, today))
}

var (
	flagLine    = regexp.MustCompile(`^ +(?:(-\w), )?(--[\w-]+)( \S+)?  +(.*)`)
	flagDefault = regexp.MustCompile(`\(default ([^ )]+)\)$`)
	commandLine = regexp.MustCompile(`^  ([a-z][\w-]*) +[A-Z]`)
)

// probeCommands walks through the help: each command with its flags, their short forms and their defaults. A flag
// that takes a value ends with =.
func probeCommands(t *testing.T, p program) surface {
	s := surface{}
	var walk func(path []string)
	walk = func(path []string) {
		subject := strings.Join(append([]string{"warren"}, path...), " ")
		s.add(subject, "exists")
		_, help, _ := strings.Cut(p.succeed(t, append(slices.Clone(path), "--help")...), "Usage:\n")
		section := "Usage:"
		for line := range strings.SplitSeq(help, "\n") {
			if line != "" && line[0] != ' ' {
				section = line
			}
			if m := flagLine.FindStringSubmatch(line); m != nil && strings.HasSuffix(section, "Flags:") {
				short, flag := m[1], m[2]
				if m[3] != "" {
					flag += "="
				}
				s.add(subject, flag)
				if short != "" {
					s.add(subject, short+","+flag)
				}
				if d := flagDefault.FindStringSubmatch(m[4]); d != nil {
					s.add(subject, flag+strings.Trim(d[1], `"`))
				}
			} else if m := commandLine.FindStringSubmatch(line); m != nil && section != "Usage:" && section != "Examples:" {
				walk(append(slices.Clone(path), m[1]))
			}
		}
	}
	walk(nil)
	return s
}

func TestSettings(t *testing.T) {
	recordedPromise(t, "settings", probeSettings).compare(probeSettings(t, today))
}

// probeSettings shows the defaults, and what the settings amount to that testdata/settings.txt sets by file, by
// flags and by variables, and the files in testdata/conf by the keys of RabbitMQ.
func probeSettings(t *testing.T, p program) surface {
	s := surface{}
	probe := func(t *testing.T, subject string, args ...string) {
		r := p.run(t, append([]string{"serve", "--print-config"}, args...)...)
		if r.Code != 0 {
			t.Logf("%s: %s", subject, r.Stderr) // the first release lacks most settings
			return
		}
		s.add(subject, printedSettings(r.Stdout, len(s) == 0)...)
	}
	probe(t, "defaults")
	for _, conf := range must(filepath.Glob("testdata/conf/*.conf")) {
		probe(t, filepath.Base(conf), "--config", conf)
	}
	for _, group := range strings.Split(strings.Join(lines("testdata/settings.txt"), "\n"), "== ")[1:] {
		name, rows, _ := strings.Cut(strings.TrimSpace(group), "\n")
		tables := map[string]string{} // the lines of the file; those of "" stand before the first table
		var flags []string
		variables := map[string]string{}
		for row := range strings.SplitSeq(rows, "\n") {
			f := strings.Fields(row)
			key, flag, variable, value := f[0], f[1], f[2], f[3]
			if table, key, nested := strings.Cut(key, "."); nested {
				tables[table] = cmp.Or(tables[table], "["+table+"]\n") + key + " = " + value + "\n"
			} else if table != "-" {
				tables[""] += table + " = " + value + "\n"
			}
			value = strings.NewReplacer("[", "", "]", "", `"`, "").Replace(value)
			flags, variables[variable] = append(flags, flag+"="+value), value
		}
		file := filepath.Join(t.TempDir(), "warren.toml")
		var toml []byte
		for _, table := range slices.Sorted(maps.Keys(tables)) {
			toml = append(toml, tables[table]...)
		}
		check(os.WriteFile(file, toml, 0o600))
		probe(t, name+" by file", "--config", file)
		probe(t, name+" by flags", flags...)
		t.Run(name, func(t *testing.T) {
			for variable, value := range variables {
				t.Setenv(variable, value)
			}
			probe(t, name+" by variables")
		})
	}
	return s
}

// printedSettings turns the output of --print-config into TABLE.KEY=VALUE.
func printedSettings(text string, withDefaults bool) (items []string) {
	table := ""
	for line := range strings.SplitSeq(text, "\n") {
		setting, origin, _ := strings.Cut(line, " # ")
		key, value, isSetting := strings.Cut(strings.TrimSpace(setting), " = ")
		switch {
		case strings.HasPrefix(line, "["):
			table = strings.Trim(line, "[]") + "."
		case isSetting && line[0] != '#' && (withDefaults || origin != "default"):
			items = append(items, table+key+"="+value)
		}
	}
	return items
}
