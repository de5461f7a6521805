//go:build unix

package cli_test

import (
	"net"
	"regexp"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/testkit/port"
)

// beside starts a broker, and returns what runs warren ctl beside it without a user.
func beside(t *testing.T, args ...string) (s *clitest.Server, api string, ctl func(string) clitest.Result) {
	s = clitest.StartServer(t, append([]string{"--listen", port.Reserve(t), "--management", port.Reserve(t)}, args...)...)
	t.Cleanup(func() { s.Stop(); <-s.Code })
	api = regexp.MustCompile(`http://[0-9.:]+`).FindString(s.Management)
	return s, api, func(line string) clitest.Result {
		return clitest.Run(t, "", append([]string{"ctl", "--api", api}, strings.Fields(line)...)...)
	}
}

func TestSocketNeedsNoPassword(t *testing.T) {
	_, api, ctl := beside(t, "--user", "anna:secret")
	ctl("-s list_users").Want(t, 0, "anna\t[administrator]\n", "")
	ctl("add_vhost shop").Want(t, 0, "virtual host shop added; nobody has permissions there: see warren ctl set_permissions --help\n", "")
	ctl("-q authenticate_user anna secret").Want(t, 0, "", "")
	ctl("-q authenticate_user anna wrong").Want(t, 1, "", "warren: …")
	ctl("--url amqp://guest:guest@127.0.0.1:1 list_users").Want(t, 1, "", "warren: "+api+" refused the login…")
	ctl("stop_app").Want(t, 1, "", "warren: this broker has no data directory…")
}

func TestSocketActsAsGuestOnlyForWarrenCtl(t *testing.T) {
	_, _, ctl := beside(t)
	ctl("add_vhost a").Want(t, 0, "virtual host a added; only guest has permissions there: see warren ctl set_permissions --help\n", "")
	ctl("--script-name=rabbitmqctl add_vhost b").Want(t, 0, "virtual host b added; nobody has permissions there: see warren ctl set_permissions --help\n", "")
}

func TestSocketSpellsClientProperties(t *testing.T) {
	s, _, ctl := beside(t)
	conn, err := amqp.DialConfig("amqp://"+s.Addresses[0], amqp.Config{Properties: amqp.Table{"connection_name": `my "app"`}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for name, want := range map[string]string{"": `"connection_name":"my \"app\""`, "rabbitmqctl": `{"connection_name","my \"app\""}`} {
		if got := ctl("--script-name=" + name + " -s list_connections client_properties"); !strings.Contains(got.Stdout, want) {
			t.Errorf("as %q: %+v lacks %s", name, got, want)
		}
	}
}

func TestSocketStopsAndStartsTheBroker(t *testing.T) {
	s, _, ctl := beside(t, "--data", t.TempDir())
	url := "amqp://" + s.Addresses[0]
	clitest.Run(t, "", "declare", "queue", "orders", "--url", url).Want(t, 0, "queue orders: 0 messages, 0 consumers\n", "")
	if got := clitest.Run(t, "one\n", "publish", "-q", "orders", "--url", url); got.Code != 0 {
		t.Fatal(got)
	}
	ctl("--url "+url+" stop_app").Want(t, 1, "", "warren: no local socket was used…")
	for range 2 {
		ctl("-q stop_app").Want(t, 0, "", "")
	}
	ctl("ping").Want(t, 0, "the broker on this machine answers\n", "")
	ctl("list_queues").Want(t, 1, "", "warren: the broker on this machine answers 503: the broker is stopped…")
	ctl("check_running").Want(t, 1, "", "warren: the check failed: the broker is stopped…")

	other, err := net.Listen("tcp", s.Addresses[0])
	if err != nil {
		t.Fatalf("the port is not free: %v", err)
	}
	ctl("start_app").Want(t, 1, "", "warren: cannot listen on …")
	other.Close()
	for range 2 {
		ctl("-q start_app").Want(t, 0, "", "")
	}
	ctl("-s list_queues name messages").Want(t, 0, "orders\t1\n", "")
	ctl("-q stop_app").Want(t, 0, "", "") // the process ends in this state, too
}
