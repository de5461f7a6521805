package broker

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
)

func TestLosingTheConfiguredUsersLetsNoOtherMachineInAsGuest(t *testing.T) {
	admin, everywhere := []User{{Name: "admin", Password: "secret"}}, []string{}
	type start struct {
		users         []User
		loopback      []string
		want, warning string
	}
	for name, starts := range map[string][]start{
		"a new directory": {{nil, everywhere, "guest", ""}, {nil, everywhere, "guest", ""}},
		"open to all": {
			{admin, everywhere, "admin", ""},
			{nil, everywhere, "", "guest is not created"},
			{nil, everywhere, "", "guest is not created"},
			{admin, everywhere, "admin", ""},
		},
		"this machine only": {{admin, nil, "admin", ""}, {nil, nil, "guest", "guest is created"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for i, s := range starts {
				var log bytes.Buffer
				b, err := Open(Config{Dir: dir, Users: s.users, LoopbackUsers: s.loopback, Logger: slog.New(slog.NewTextHandler(&log, nil))})
				if err != nil {
					t.Fatal(err)
				}
				users := b.engine.Catalog().UserNames()
				if err := b.Shutdown(t.Context()); err != nil {
					t.Fatal(err)
				}
				if !slices.Equal(users, strings.Fields(s.want)) {
					t.Errorf("start %d: the users are %q, want %q", i, users, s.want)
				}
				if got := log.String(); strings.Contains(got, "names no user") != (s.warning != "") || !strings.Contains(got, s.warning) {
					t.Errorf("start %d: want the warning %q in\n%s", i, s.warning, got)
				}
			}
		})
	}
}
