package docs

import (
	"bytes"
	"os"
	"os/exec"
	"sync"
	"time"
)

// process is a command of a page that runs beside the others.
type process struct {
	cmd    *exec.Cmd
	output buffer
	ended  chan struct{}
	err    error // may be read once ended is closed
}

// spawn starts a command in the page's folder. The caller has to end it.
func (p *page) spawn(command string, env []string) *process {
	p.t.Helper()
	r := &process{cmd: exec.Command("sh", "-c", "exec "+p.withPort(command)), ended: make(chan struct{})}
	r.output.grown = make(chan struct{}, 1)
	r.cmd.Dir, r.cmd.Env, r.cmd.Stdout, r.cmd.Stderr = p.dir, env, &r.output, &r.output
	if err := r.cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	go func() {
		r.err = r.cmd.Wait()
		close(r.ended)
	}()
	return r
}

// await waits until the output is enough. It gives up if the process ends or hangs.
func (r *process) await(enough func(output string) bool) bool {
	timeout := time.After(commandTimeout)
	for !enough(r.output.String()) {
		select {
		case <-r.output.grown:
		case <-r.ended:
			return false
		case <-timeout:
			return false
		}
	}
	return true
}

// end sends a signal and waits until the process is gone. If it has ended before, err says so.
func (r *process) end(signal os.Signal) {
	err := r.cmd.Process.Signal(signal)
	<-r.ended
	if r.err == nil {
		r.err = err
	}
}

// buffer is a bytes.Buffer that may be read while a process writes to it.
type buffer struct {
	mu    sync.Mutex
	b     bytes.Buffer
	grown chan struct{} // has a value if something was written since one was taken
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	select {
	case b.grown <- struct{}{}:
	default:
	}
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}
