package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// folder describes files by their path, and variables by "$" and their name.
type folder map[string]string

// load writes the files to a new working directory, and loads src there.
func (f folder) load(t *testing.T, src Sources) (*Config, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range f {
		if name[0] == '$' {
			continue
		}
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	src.Getenv = func(name string) (string, bool) { v, ok := f["$"+name]; return v, ok }
	return Load(src)
}

// inImage loads the files as the container image does, which must work.
func (f folder) inImage(t *testing.T) *Config {
	t.Helper()
	c, err := f.load(t, Sources{RabbitDir: "."})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func notedKeys(c *Config) (keys []string) {
	for _, i := range c.Ignored {
		keys = append(keys, i.Key)
	}
	return keys
}

func TestThePasswordIsFoundWhereverRabbitMQFindsIt(t *testing.T) {
	const set, other = "default_pass = secret\n", "default_pass = other\n"
	const terms = `[{rabbit, [{default_pass, <<"secret">>}]}].`
	for name, files := range map[string]folder{
		"byte order mark and CRLF": {"rabbitmq.conf": "\ufeffdefault_pass = secret\r\n"},
		"carriage returns":         {"rabbitmq.conf": "# a comment\rdefault_pass = secret\r"},
		"key given twice":          {"rabbitmq.conf": "default_pass = $(UNSET)\n" + set},
		"three quotes":             {"rabbitmq.conf": "default_pass = '''\n secret\n''' # a comment\nheartbeat = 1"},
		"conf.d in order":          {"rabbitmq.conf": other, "conf.d/10-a.conf": other, "conf.d/20-b.conf": set, "conf.d/30-c.conf.bak": other},
		"include":                  {"rabbitmq.conf": other + "include more/*.conf", "more/a.conf": "include b.inc", "more/b.inc": set},
		"line after an include":    {"rabbitmq.conf": "include a.inc\ninclude missing.inc\n" + set, "a.inc": other},
		"variable in a value":      {"rabbitmq.conf": "default_pass = 's$( A )t'", "$A": "ec$(B)", "$B": "re"},
		"key in a value":           {"rabbitmq.conf": "default_pass = $(default_user)\ndefault_user = secret"},
		"file as a value":          {"rabbitmq.conf": "default_pass = $(< pw)", "pw": "secret\n"},
		"advanced.config":          {"conf.d/a.conf": other, "advanced.config": terms},
		"rabbitmq.config":          {"rabbitmq.conf": other, "rabbitmq.config": terms},
		"named main file":          {"rabbitmq.conf": other, "x/my.conf": set, "$RABBITMQ_CONFIG_FILE": "x/my.conf"},
		"without its extension":    {"x/my.config": terms, "$RABBITMQ_CONFIG_FILE": "x/my"},
		"named folder":             {"conf.d/a.conf": other, "x/a.conf": set, "x/..data/b": other, "$RABBITMQ_CONFIG_FILES": "x"},
		"named pattern":            {"x/a.conf": set, "x/b.txt": other, "$RABBITMQ_CONFIG_FILES": "x/*.conf"},
		"named terms":              {"x/a.config": terms, "$RABBITMQ_ADVANCED_CONFIG_FILE": "x/a.config"},
		"secret of Docker":         {"rabbitmq.conf": other, "pw": "secret\r\n", "$RABBITMQ_DEFAULT_PASS_FILE": "pw"},
		"arguments of Erlang":      {"$RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": `+S 2:2 -rabbit log_levels [{connection, error}] default_pass <<"secret">> -setcookie x`},
		"rabbitmq-env.conf":        {"rabbitmq-env.conf": "# a comment\nNODENAME=rabbit@`hostname`\nD=x\nexport CONFIG_FILE=\"${D}/my\" # here\n", "x/my.conf": set},
	} {
		t.Run(name, func(t *testing.T) {
			if c := files.inImage(t); len(c.Users) != 1 || c.Users[0].Password != "secret" {
				t.Errorf("%+v", c.Users)
			}
		})
	}
}

func TestWhatCannotBeKeptStopsTheStart(t *testing.T) {
	for want, files := range map[string]folder{
		`rabbitmq.conf:1: default_pass: the environment has no variable "MQ_PASS"`: {"rabbitmq.conf": "default_pass = $(MQ_PASS)"},
		"rabbitmq.conf:1: default_pass: the value is empty":                        {"rabbitmq.conf": "default_pass = $(MQ_PASS)", "$MQ_PASS": ""},
		"lead in a circle":                                                    {"rabbitmq.conf": "default_pass = $(A)", "$A": "$(A)$(A)"},
		"does one include itself?":                                            {"rabbitmq.conf": "include rabbitmq.conf"},
		"the file must be in UTF-8":                                           {"rabbitmq.conf": "\xff\xfea\x00=\x001\x00"},
		"conf.d/a.conf:1: default_pass has no value":                          {"conf.d/a.conf": "default_pass = '''\nx"},
		"RABBITMQ_DEFAULT_PASS_FILE: open pw":                                 {"$RABBITMQ_DEFAULT_PASS_FILE": "pw"},
		"RABBITMQ_DEFAULT_PASS_FILE: pw is empty":                             {"$RABBITMQ_DEFAULT_PASS_FILE": "pw", "pw": "\n"},
		"cannot be combined":                                                  {"$RABBITMQ_DEFAULT_USER_FILE": "u", "u": "a", "$RABBITMQ_DEFAULT_USER": "b"},
		"set ssl_options.verify in rabbitmq.conf":                             {"$RABBITMQ_SSL_VERIFY": "verify_peer"},
		"-config: warren runs no Erlang":                                      {"$RABBITMQ_SERVER_START_ARGS": "-config /x"},
		"-rabbit loopback_users: want an Erlang term":                         {"$RABBITMQ_SERVER_ERL_ARGS": "-rabbit loopback_users [a"},
		"rabbitmq-env.conf:1: RABBITMQ_NODE_IP_ADDRESS: warren runs no shell": {"rabbitmq-env.conf": "NODE_IP_ADDRESS=$(hostname -i)"},
		"rabbitmq-env.conf:1: rabbitmq-env.conf: warren runs no shell":        {"rabbitmq-env.conf": ". /etc/more"},
		"enabled_plugins: rabbitmq_trust_store":                               {"enabled_plugins": "[rabbitmq_trust_store]."},
		"enabled_plugins:1: want a full stop":                                 {"enabled_plugins": "[rabbitmq_management]"},
		"advanced.config:2: want {application, [settings]}":                   {"advanced.config": "[\n\"other.config\"]."},
		"rabbit.auth_backends: warren does not understand this item":          {"advanced.config": "[{rabbit, [{auth_backends, [{a, [b, c]}]}]}]."},
		"rabbit.ssl_options.verify_fun: warren does not understand this term": {"advanced.config": "[{rabbit, [{ssl_options, [{verify_fun, {m, f, []}}]}]}]."},
		"warren has no static shovels":                                        {"advanced.config": "[{rabbitmq_shovel, [{shovels, [{s, []}]}]}]."},
		"let consumers call basic.qos":                                        {"advanced.config": "[{rabbit, [{default_consumer_prefetch, {false, 250}}]}]."},
		"other.allow":                                                         {"advanced.config": "[{other, [{allow, nobody}]}]."},
		"ssl_options.newer_check":                                             {"advanced.config": "[{rabbit, [{ssl_options, [{newer_check, true}]}]}]."},
		"rabbitmq.config:1: default_pass":                                     {"rabbitmq.config": "[{rabbit, [{default_pass, {encrypted, <<\"x\">>}}]}]."},
		"set ssl_options.versions":                                            {"advanced.config": "[{ssl, [{versions, ['tlsv1.3']}]}]."},
	} {
		if _, err := files.load(t, Sources{RabbitDir: "."}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q:\n got %v\nwant %s", files, err, want)
		}
	}
}

func TestOutsideOfTheImageOnlyWhatIsNamedIsRead(t *testing.T) {
	files := folder{"rabbitmq.conf": "heartbeat = 1\nframe_max = 5000", "conf.d/a.conf": "heartbeat = 2", "w.toml": "", "$RABBITMQ_SSL_VERIFY": "of a client"}
	usual := Defaults().Limits
	for file, want := range map[string]time.Duration{"": usual.Heartbeat, "w.toml": usual.Heartbeat, "rabbitmq.conf": 2 * time.Second, ".": 2 * time.Second} {
		c, err := files.load(t, Sources{File: file})
		if err != nil {
			t.Fatal(err)
		}
		if c.Limits.Heartbeat != want || (c.Limits.FrameMaxBytes == 5000) != (want != usual.Heartbeat) {
			t.Errorf("--config %q: %+v", file, c.Limits)
		}
	}
}

func TestRabbitMQsFilesApplyOnTopOfTheDefaultsOfTheImage(t *testing.T) {
	c := folder{
		"$WARREN_CONFIG": "w.toml", "w.toml": "data = 'here'\nloopback_users = []\n[limits]\nheartbeat = 1",
		"rabbitmq.conf": "heartbeat = 2\nframe_max = 5000", "$WARREN_FRAME_MAX": "6000", "advanced.config/made-by-a-mount": "",
	}.inImage(t)
	if c.Data != "here" || len(c.LoopbackUsers) != 0 || c.Limits.Heartbeat != 2*time.Second || c.Limits.FrameMaxBytes != 6000 || !slices.Equal(notedKeys(c), []string{"advanced.config"}) {
		t.Errorf("%+v", c)
	}
}

func TestTheAddressOfTheListener(t *testing.T) {
	for want, files := range map[string]folder{
		":1":             {"$RABBITMQ_NODE_PORT": "1"},
		":5672":          {"$RABBITMQ_NODE_PORT": "tcp://10.0.0.1:5672"},
		"[::1]:5672":     {"rabbitmq-env.conf": "NODE_IP_ADDRESS=::1"},
		":2":             {"$RABBITMQ_NODE_PORT": "1", "rabbitmq.conf": "listeners.tcp.a = 2\nlisteners.tcp.a = 2"},
		":3 127.0.0.1:4": {"rabbitmq.conf": "listeners.tcp.a = 2", "advanced.config": `[{rabbit, [{tcp_listeners, [3, {"127.0.0.1", 4}]}]}].`},
	} {
		if got := strings.Join(files.inImage(t).Listen, " "); got != want {
			t.Errorf("%q: got %s, want %s", files, got, want)
		}
	}
}

func TestEnabledPlugins(t *testing.T) {
	c := folder{"enabled_plugins": "[rabbitmq_shovel_management,rabbitmq_mqtt,rabbitmq_prometheus,rabbitmq_auth_backend_http]."}.inImage(t)
	if !slices.Equal(notedKeys(c), []string{"rabbitmq_mqtt"}) || c.Management == "" || c.Named("metrics") {
		t.Errorf("%+v", c)
	}
	c = folder{"x": "[].", "$RABBITMQ_ENABLED_PLUGINS_FILE": "x"}.inImage(t)
	if c.Management != "" || c.Metrics != "" || !c.Named("metrics") {
		t.Errorf("ports are open that RabbitMQ keeps closed: %q, %q", c.Management, c.Metrics)
	}
	c = folder{"$RABBITMQ_ENABLED_PLUGINS": "rabbitmq_trust_store", "$WARREN_IGNORE_KEYS": "rabbitmq_trust_store", "$WARREN_MANAGEMENT": ":1"}.inImage(t)
	if c.Management != ":1" || !slices.Equal(notedKeys(c), []string{"rabbitmq_trust_store"}) {
		t.Errorf("%+v", c)
	}
}

func TestWithoutThePrometheusPluginTheManagementPortHasNoMetrics(t *testing.T) {
	for _, x := range []struct {
		files folder
		apart bool
	}{
		{folder{"enabled_plugins": "[rabbitmq_management]."}, true},
		{folder{"enabled_plugins": "[rabbitmq_management,rabbitmq_prometheus]."}, false},
		{folder{"enabled_plugins": "[rabbitmq_management].", "$WARREN_METRICS_APART": "false"}, false},
	} {
		if got := x.files.inImage(t).HTTP.MetricsApart; got != x.apart {
			t.Errorf("%q: metrics_apart is %v", x.files, got)
		}
	}
}

func TestAnAddressAmongTheOptionsOfSocketsIsNotDropped(t *testing.T) {
	for terms, refused := range map[string]bool{
		`rabbit, [{tcp_listen_options, [binary, {backlog, 128}]}]`:      false,
		`rabbit, [{tcp_listen_options, [binary, {ip, {127,0,0,1}}]}]`:   true,
		`rabbit, [{tcp_listen_options, [{bind_to_device, <<"lo">>}]}]`:  true,
		`kernel, [{inet_default_listen_options, [{ifaddr, loopback}]}]`: true,
	} {
		_, err := folder{"advanced.config": "[{" + terms + "}]."}.load(t, Sources{RabbitDir: "."})
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "put the address into each listener") {
			t.Errorf("%s: %v", terms, err)
		}
	}
}

// termEntries returns the lines of a rabbitmq.conf that say what the terms say.
func termEntries(text string) (lines []string, c *Config, err error) {
	f := newRabbitFiles(base(), Sources{})
	f.erlang = []rabbitText{{"advanced.config", text}}
	err = f.readTerms()
	for _, e := range f.entries {
		lines = append(lines, strings.ReplaceAll(e.key, "\x00", `\.`)+"="+e.value)
	}
	return lines, f.c, err
}

func termsAndTheirKeys() map[string]string {
	return map[string]string{
		`rabbit, [{tcp_listeners, []}, {ssl_listeners, [{{127,0,0,1}, 1}, {{0,0,0,0,0,0,0,1}, 2, inet6}]}]`: "listeners.tcp=none listeners.ssl.1=127.0.0.1:1 listeners.ssl.2=::1:2",
		`rabbit, [{ssl_options, [{verify, verify_peer}, {versions, ['tlsv1.3']}, {new, 1}]}]`:               "ssl_options.verify=verify_peer ssl_options.versions.1=tlsv1.3 ssl_options.new=1",
		`rabbit, [{loopback_users, [<<"a.b">>]}, {default_user_tags, []}]`:                                  `loopback_users=none loopback_users.a\.b=true default_user_tags.administrator=false`,
		`rabbit, [{default_permissions, [<<"c">>, <<"w">>, <<"r">>]}]`:                                      "default_permissions.configure=c default_permissions.write=w default_permissions.read=r",
		`rabbit, [{auth_mechanisms, ['EXTERNAL']}, {auth_backends, [a, {b, [c]}]}]`:                         "auth_mechanisms.1=EXTERNAL auth_backends.1=a auth_backends.2.authn=b auth_backends.2.authz=c",
		`rabbit, [{vm_memory_high_watermark, 0.4}, {disk_free_limit, {mem_relative, 1.0}}]`:                 "vm_memory_high_watermark.relative=0.4 disk_free_limit.relative=1.0",
		`rabbit, [{vm_memory_high_watermark, {absolute, "1GB"}}, {disk_free_limit, 5}]`:                     "vm_memory_high_watermark.absolute=1GB disk_free_limit.absolute=5",
		`rabbit, [{consumer_timeout, undefined}, {default_pass, {encrypted, <<"x">>}}]`:                     "consumer_timeout=0 default_pass=encrypted:term",
		`rabbit, [{log, [{console, [{level, error}]}, {categories, [{default, [{level, info}]}]}]}]`:        "log.console.level=error log.default.level=info",
		`rabbitmq_management, [{listener, [{ip, {127,0,0,1}}, {ssl, true}, {ssl_opts, [{depth, 2}]}]}]`:     "management.listener.ip=127.0.0.1 management.listener.ssl=true management.listener.ssl_opts.depth=2",
		`rabbitmq_auth_backend_ldap, [{other_bind, {"cn=a.b", "p"}}, {tag_queries, [{a, {constant, x}}]}]`:  "auth_ldap.other_bind.user_dn=cn=a.b auth_ldap.other_bind.password=p auth_ldap.queries.tags=[{a,{constant,x}}]",
		`rabbitmq_auth_backend_oauth2, [{key_config, [{signing_keys, #{<<"k">> => {pem_file, "f"}}}]}]`:     "auth_oauth2.signing_keys.k=f",
		`rabbitmq_auth_backend_oauth2, [{scope_aliases, #{<<"a.b">> => [<<"c">>, <<"d">>]}}]`:               "auth_oauth2.scope_aliases.1.alias=a.b auth_oauth2.scope_aliases.1.scope=c d",
		`other, [{allow, [{from, "10.0.0.0/8"}]}]`:                                                          "other.allow.from=10.0.0.0/8",
	}
}

func TestErlangTermsBecomeKeys(t *testing.T) {
	for terms, want := range termsAndTheirKeys() {
		lines, c, err := termEntries("[{" + terms + "}].")
		if got := strings.Join(lines, " "); err != nil || got != want || len(c.refused)+len(c.Ignored) > 0 {
			t.Errorf("%s:\n got %s, %v %v %v\nwant %s", terms, got, err, c.refused, c.Ignored, want)
		}
	}
	c := folder{"advanced.config": `[{kernel, [{net_ticktime, 1}]}, {rabbitmq_shovel, [{shovels, []}]}, {rabbit, [{trace_vhosts, []}, {default_consumer_prefetch, {false, 0}}, {default_permissions, ["", "", ".*"]}]}].`}.inImage(t)
	if p := c.Users[0].Permissions; !slices.Equal(notedKeys(c), []string{"kernel.net_ticktime"}) || p.Configure != "^$" || p.Write != "^$" {
		t.Errorf("%+v", c)
	}
}

// FuzzErlangSettings: any text is a configuration or an error of one line.
func FuzzErlangSettings(f *testing.F) {
	for terms := range termsAndTheirKeys() {
		f.Add("[{" + terms + "}].")
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, err := Load(Sources{
			File: "rabbitmq.config", Read: func(string) ([]byte, error) { return []byte(text), nil },
		})
		if err != nil && strings.Contains(err.Error(), "\n") {
			t.Errorf("an error of several lines: %q", err)
		}
	})
}
