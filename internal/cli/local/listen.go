package local

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// Listen opens a socket in the first place that is fit for it. port is that of the broker's management API on localhost,
// 0 if it has none there. Closing the listener removes the socket.
func (p Places) Listen(port int) (net.Listener, error) {
	if runtime.GOOS == "windows" {
		return nil, errors.ErrUnsupported
	}
	var failed []error
	for _, f := range p.folders(os.Geteuid()) {
		if f.user != os.Geteuid() {
			continue
		}
		l, err := f.listen(portPrefix(port))
		if err == nil {
			return guarded{l}, nil
		}
		failed = append(failed, err)
	}
	return nil, errors.Join(failed...)
}

func (f folder) listen(prefix string) (*net.UnixListener, error) {
	if err := os.Mkdir(f.path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	if err := f.check(); err != nil {
		return nil, err
	}
	for _, path := range f.sockets(prefix) {
		nc, err := net.Dial("unix", path)
		if err == nil {
			nc.Close()
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			os.Remove(path) // its broker was killed; if it stays, clients pass over it
		}
	}
	return net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: filepath.Join(f.path, prefix+rand.Text()[:8])})
}

// guarded accepts only this user and root, even if somebody opens the folder to others later.
type guarded struct{ *net.UnixListener }

// Accept implements net.Listener.
func (l guarded) Accept() (net.Conn, error) {
	for {
		nc, err := l.AcceptUnix()
		if err != nil {
			return nil, err
		}
		if peerIs(nc, os.Geteuid(), 0) {
			return nc, nil
		}
		nc.Close()
	}
}
