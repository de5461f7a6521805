package serve

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/cluster/replica"
)

// A change that an earlier leader has made is not asked for again, because it would be refused.
func TestMade(t *testing.T) {
	s := &replica.Status{Members: []replica.Member{{Name: "a", Address: "a:1"}, {Name: "leaves"}}}
	for c, want := range map[replica.Change]bool{
		{Verb: replica.Add, Name: "a", Address: "a:1"}: true, {Verb: replica.Replace, Name: "a", Address: "new:1"}: false, {Verb: replica.Add, Name: "b", Address: "b:1"}: false,
		{Verb: replica.Remove, Name: "a"}: false, {Verb: replica.Remove, Name: "leaves"}: true, {Verb: replica.Remove, Name: "b"}: true,
	} {
		if got := made(s, &c); got != want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// listenAsNode answers commands as a node does: frames with their length. answer returns what follows the greeting, "" for nothing. end
// waits until no goroutine is left.
func listenAsNode(t *testing.T, answer func(hello string) string) (address string, end func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serve := func(nc net.Conn) {
		defer nc.Close()
		var length [4]byte
		if _, err := io.ReadFull(nc, length[:]); err != nil {
			return
		}
		hello := make([]byte, binary.LittleEndian.Uint32(length[:]))
		if _, err := io.ReadFull(nc, hello); err != nil {
			return
		}
		for _, text := range []string{`{"version":3,"name":"a"}`, answer(string(hello))} {
			if text != "" {
				nc.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(text))), text...))
			}
		}
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for nc, err := l.Accept(); err == nil; nc, err = l.Accept() {
			serve(nc)
		}
	}()
	return l.Addr().String(), func() { l.Close(); <-ended }
}

// A command goes on with the next leader if the first one fails before it answers.
func TestLeaderFailsMeanwhile(t *testing.T) {
	asked := 0
	address, end := listenAsNode(t, func(hello string) string {
		if strings.Contains(hello, `"kind":"status"`) {
			return `{"name":"a","role":"leader","members":[{"name":"a"}]}`
		}
		if asked++; asked > 1 {
			return `{}`
		}
		return ""
	})
	c := &config.Cluster{Nodes: map[string]string{"a": address}}
	err := changeNodes(t.Context(), c, replica.Change{Verb: replica.Add, Name: "c", Address: "c:1"})
	if end(); err != nil || asked != 2 {
		t.Errorf("asked %d times: %v", asked, err)
	}
}

// The configuration may still have the old address of a node that was replaced. The others know the new one.
func TestStatusOfReplacedNode(t *testing.T) {
	var answer atomic.Value
	address, end := listenAsNode(t, func(string) string { return answer.Load().(string) })
	answer.Store(fmt.Sprintf(`{"role":"leader","members":[{"name":"a","address":%q},{"name":"b","address":%q}]}`, address, address))
	c := &config.Cluster{Nodes: map[string]string{"a": address, "b": "127.0.0.1:1"}}
	answers := askNodes(t.Context(), c, nil)
	if end(); len(answers) != 2 || answers[1].Node != "b" || answers[1].Status == nil {
		t.Errorf("%+v", answers)
	}
}

// Commands take the nodes from the environment, too, and need not know which of them they run on.
func TestNodesOfEnvironment(t *testing.T) {
	t.Setenv("WARREN_CLUSTER_NODES", "a=127.0.0.1:1,b=127.0.0.1:2,c=127.0.0.1:3")
	cmd := clusterStatusCommand()
	if c, err := new(clusterSettings).load(cmd, false); err != nil || len(c.Cluster.Nodes) != 3 {
		t.Errorf("%+v, %v", c, err)
	}
	if _, err := new(clusterSettings).load(cmd, true); err == nil {
		t.Error("a command about one node does not ask which one")
	}
}
