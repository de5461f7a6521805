package config

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/platform/erlterm"
)

const rabbitPrefix = "RABBITMQ_"

// shellVariable is an assignment in rabbitmq-env.conf.
type shellVariable struct {
	place, value string
	needsShell   bool // the value is the output of a command, or the like
}

var (
	shellAssignment = regexp.MustCompile(`^(?:export\s+)?([A-Za-z_]\w*)=(.*)$`)
	shellValue      = regexp.MustCompile("^(?:'([^']*)'|\"((?:[^\"`\\\\]|\\\\\")*)\"|([^\\s'\"`\\\\;&|<>()]*))(?:\\s+#.*)?$")
	shellName       = regexp.MustCompile(`\$(?:\w+|\{\w+\})`)
	shellHarmless   = regexp.MustCompile(`^(?:#|$|ulimit\s[^;&|]*$|export\s+\w+$)`)
)

// variable returns the value of RABBITMQ_name. The environment takes precedence over
// rabbitmq-env.conf.
func (f *rabbitFiles) variable(name string) string {
	if value, _ := f.src.Getenv(rabbitPrefix + name); value != "" {
		return value
	}
	v := f.envFile[name]
	if v.needsShell {
		delete(f.envFile, name)
		f.c.refuse(v.place, rabbitPrefix+name, "warren runs no shell to find the value; write it out")
		return ""
	}
	return v.value
}

// readEnvFile reads the assignments of rabbitmq-env.conf. Any other command could set a variable
// that restricts access, so it is refused.
func (f *rabbitFiles) readEnvFile() error {
	name := f.find("CONF_ENV_FILE", "rabbitmq-env.conf")
	if name == "" {
		return nil
	}
	text, err := f.text(name)
	if err != nil {
		return err
	}
	f.envFile = map[string]shellVariable{}
	for i, line := range strings.Split(strings.TrimPrefix(withNewlines(text), byteOrderMark), "\n") {
		place, line := fmt.Sprintf("%s:%d", name, i+1), strings.TrimSpace(line)
		if m := shellAssignment.FindStringSubmatch(line); m != nil {
			f.envFile[strings.TrimPrefix(m[1], rabbitPrefix)] = f.shellVariable(place, m[2])
		} else if !shellHarmless.MatchString(line) {
			f.c.refuse(place, "rabbitmq-env.conf", "warren runs no shell; keep to lines of the form NAME=value")
			break
		}
	}
	return nil
}

func (f *rabbitFiles) shellVariable(place, text string) shellVariable {
	m := shellValue.FindStringSubmatch(text)
	if m == nil || strings.Contains(shellName.ReplaceAllString(m[2]+m[3], ""), "$") {
		return shellVariable{place: place, needsShell: true}
	}
	v := shellVariable{place: place}
	v.value = m[1] + os.Expand(strings.ReplaceAll(m[2], `\"`, `"`)+m[3], func(name string) string {
		earlier, ok := f.envFile[strings.TrimPrefix(name, rabbitPrefix)]
		if !ok {
			earlier.value, _ = f.src.Getenv(name)
		}
		v.needsShell = v.needsShell || earlier.needsShell
		return earlier.value
	})
	v.needsShell = v.needsShell || len(v.value) > erlterm.MaxBytes // lines can double each other
	if v.needsShell {
		v.value = ""
	}
	return v
}

// RabbitDataFolders returns the absolute paths in RABBITMQ_MNESIA_BASE and RABBITMQ_MNESIA_DIR, or "".
func RabbitDataFolders(src Sources) (base, node string) {
	f := newRabbitFiles(&Config{}, src)
	_ = f.readEnvFile() // Load reports what is wrong with it
	folder := func(name string) string {
		if dir := f.variable(name); path.IsAbs(dir) {
			return path.Clean(dir)
		}
		return ""
	}
	return folder("MNESIA_BASE"), folder("MNESIA_DIR")
}

// readListener adds the address of the variables. As in RabbitMQ, a listener in a file replaces it.
func (f *rabbitFiles) readListener() {
	ip, port := f.variable("NODE_IP_ADDRESS"), f.variable("NODE_PORT")
	if strings.HasPrefix(port, "tcp://") { // Kubernetes sets this for a service named rabbitmq-node
		port = ""
	}
	place := rabbitPrefix + "NODE_PORT"
	switch {
	case ip == "" && port == "":
		return
	case port == "":
		place = rabbitPrefix + "NODE_IP_ADDRESS"
	}
	if ip == "auto" {
		ip = ""
	}
	if i := slices.IndexFunc(f.entries, func(e rabbitEntry) bool { return isUnder(e.key, "listeners.tcp") }); i >= 0 {
		f.note("environment", place, "the listeners of "+f.entries[i].place+" replace it")
		return
	}
	f.entries = append(f.entries, rabbitEntry{place, "listeners.tcp.default", ip + ":" + cmp.Or(port, "5672")})
}

// defaultUser returns the variables that describe the default user. Docker's secrets give a
// value as a file.
func (f *rabbitFiles) defaultUser() (map[string]string, error) {
	values := map[string]string{}
	for _, name := range []string{"DEFAULT_USER", "DEFAULT_PASS", "DEFAULT_VHOST"} {
		value, file, place := f.variable(name), f.variable(name+"_FILE"), rabbitPrefix+name+"_FILE"
		if file != "" {
			if value != "" {
				return nil, fmt.Errorf("%s and %s cannot be combined", rabbitPrefix+name, place)
			}
			var err error
			if value, err = f.secret(place, file); err != nil {
				return nil, err
			}
			if value == "" {
				return nil, fmt.Errorf("%s: %s is empty", place, file)
			}
		}
		values[rabbitPrefix+name] = value
	}
	return values, nil
}

// classifyVariables deals with the variables that are not applied. Outside of the image, such
// names in the environment may belong to a client or to a RabbitMQ on the same machine.
func (f *rabbitFiles) classifyVariables() {
	place := func(name string) string {
		if value, _ := f.src.Getenv(rabbitPrefix + name); value != "" && f.src.RabbitDir != "" {
			return "environment"
		}
		return f.envFile[name].place
	}
	for _, listener := range [][2]string{{"SSL_", "ssl_options."}, {"MANAGEMENT_SSL_", "management.ssl."}} {
		for option := range strings.FieldsSeq("CACERTFILE CERTFILE KEYFILE DEPTH VERIFY FAIL_IF_NO_PEER_CERT") {
			if name := listener[0] + option; place(name) != "" {
				f.c.refuse(place(name), rabbitPrefix+name, "RabbitMQ's image no longer takes it either; set "+listener[1]+strings.ToLower(option)+" in rabbitmq.conf")
			}
		}
	}
	folders := "QUORUM_DIR STREAM_DIR"
	for _, name := range []string{"MNESIA_BASE", "MNESIA_DIR"} {
		if f.src.RabbitDir == "" || !path.IsAbs(f.variable(name)) { // else the image keeps its data there
			folders += " " + name
		}
	}
	for _, group := range []struct{ why, names string }{
		{"warren has clusters of its own", "NODENAME USE_LONGNAME ERLANG_COOKIE DIST_PORT"},
		{"the setting data says where the data directory is", folders},
		{"the log goes to standard error, or to --log-file", "LOG LOGS LOG_BASE"},
		{"warren loads no plugins", "PLUGINS_DIR PLUGINS_EXPAND_DIR"},
		{"warren has no feature flags", "FEATURE_FLAGS FEATURE_FLAGS_FILE"},
		{"warren writes no such file", "PID_FILE"},
		{"set compatibility.product and compatibility.version", "PRODUCT_NAME PRODUCT_VERSION"},
		{"set vm_memory_high_watermark in rabbitmq.conf", "VM_MEMORY_HIGH_WATERMARK"},
		{"RabbitMQ's image does not read it either; see RABBITMQ_DEFAULT_USER and RABBITMQ_DEFAULT_PASS", "USERNAME PASSWORD"},
	} {
		for name := range strings.FieldsSeq(group.names) {
			if place(name) != "" {
				f.note(place(name), rabbitPrefix+name, group.why)
			}
		}
	}
}

// readErlangArgs reads the command line of Erlang, where "-rabbit KEY TERM" is a setting.
func (f *rabbitFiles) readErlangArgs() error {
	ofFiles := slices.Clone(f.entries)
	for _, name := range []string{"SERVER_ERL_ARGS", "SERVER_ADDITIONAL_ERL_ARGS", "SERVER_START_ARGS"} {
		place := rabbitPrefix + name
		for words := strings.Fields(unquote(f.variable(name))); len(words) > 0; {
			n := 1
			for n < len(words) && !erlangFlag.MatchString(words[n]) {
				n++
			}
			switch flag := words[0]; {
			case strings.HasPrefix(flag, "-rabbit") || flag == "-ssl":
				if err := f.readErlangPairs(place, flag[1:], words[1:n], ofFiles); err != nil {
					return err
				}
			case !erlangFlag.MatchString(flag):
				return fmt.Errorf("%s: want flags of Erlang, such as -rabbit heartbeat 30", place)
			case slices.Contains(strings.Fields("-config -configfd -conf -conf_advanced -args_file -eval -s -run"), flag):
				f.c.refuse(place, flag, "warren runs no Erlang; put the settings into advanced.config")
			default:
				f.note(place, flag, noErlang)
			}
			words = words[n:]
		}
	}
	return nil
}

var erlangFlag = regexp.MustCompile(`^[+-][A-Za-z]`)

// unquote removes the quotes that a list of variables in a compose file leaves around a value.
func unquote(text string) string {
	if n := len(text); n > 1 && text[0] == text[n-1] && (text[0] == '"' || text[0] == '\'') {
		return text[1 : n-1]
	}
	return text
}

// readErlangPairs reads the settings of one application. As in RabbitMQ, those of a plugin replace what
// the files say, and those of rabbit itself give way to it.
func (f *rabbitFiles) readErlangPairs(place, app string, words []string, ofFiles []rabbitEntry) error {
	const mostWords = 200 // of one term, which is parsed again for each
	for len(words) > 0 {
		var value erlterm.Term
		n := 1
		for value.Kind == 0 {
			if n++; n > min(len(words), mostWords) {
				return fmt.Errorf("%s: -%s %.40s: want an Erlang term as the value", place, app, words[0])
			}
			value, _ = erlterm.ParseValue(strings.Join(words[1:n], " ")) // more words may complete it
		}
		key := termKey(app, words[0])
		if i := slices.IndexFunc(ofFiles, func(e rabbitEntry) bool { return isUnder(e.key, key) }); i >= 0 && app == "rabbit" {
			f.note(place, key, "as in RabbitMQ, "+ofFiles[i].place+" replaces it")
		} else {
			f.putTerm(func(erlterm.Term) string { return place }, app, words[0], value)
		}
		words = words[n:]
	}
	return nil
}
