package cli_test

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
)

func TestServeManagement(t *testing.T) {
	s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--management", "127.0.0.1:0")
	url, found := strings.CutPrefix(s.Management, ", web page and management API on ")
	if !found {
		t.Fatalf("start line ends in %q", s.Management)
	}
	req, err := http.NewRequest(http.MethodGet, url+"/api/whoami", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.SetBasicAuth("guest", "guest")
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusOK {
		t.Errorf("status %d", res.StatusCode)
	}
	s.Stop()
	if code := <-s.Code; code != command.ExitOK {
		t.Errorf("status %d: %s", code, s.Stderr.String())
	}
	if s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--management", "off"); s.Management != "" {
		t.Errorf("start line ends in %q", s.Management)
	}
}

// TestServeManagementTaken: an address that is named has to be free, the default
// one need not.
func TestServeManagementTaken(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	got := clitest.Run(t, "", "serve", "--memory", "--listen", "127.0.0.1:0", "--management", l.Addr().String())
	got.Want(t, command.ExitFailed, "", "warren: cannot listen on "+l.Addr().String()+
		" for the management API: the address is already in use (choose another with --management, or --management off)\n")

	clitest.Run(t, "", "serve", "--management", "15672").Want(t, command.ExitUsage, "", "warren: --management: \"15672\" is not an address such as :5672 or 127.0.0.1:5672; or off for none\n")

	held, err := net.Listen("tcp", ":15672")
	if err != nil {
		t.Skipf("the default port is in use here, by somebody who may go: %v", err)
	}
	defer held.Close()
	s := clitest.StartServerAtDefault(t, "--listen", "127.0.0.1:0")
	const want = ", no management API: :15672 is already in use (choose another address with --management, or off)"
	if s.Management != want {
		t.Errorf("start line ends in %q", s.Management)
	}
}
