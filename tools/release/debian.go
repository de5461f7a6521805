package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/bzip2"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/blakesmith/ar"
	"github.com/ulikunitz/xz"
)

// debianFile is a file in Debian's pool, with its SHA-256.
type debianFile struct{ path, sum string }

// fetch returns the file, from the user's cache if it is there.
func (f debianFile) fetch(ctx context.Context) ([]byte, error) {
	isRight := func(data []byte) bool {
		sum := sha256.Sum256(data)
		return hex.EncodeToString(sum[:]) == f.sum
	}
	cache, noCache := os.UserCacheDir()
	cached := filepath.Join(cache, "warren-release", f.sum)
	if data, err := os.ReadFile(cached); noCache == nil && err == nil && isRight(data) {
		return data, nil
	}
	address := cmp.Or(os.Getenv("WARREN_DEBIAN_MIRROR"), "http://deb.debian.org/debian") + "/pool/main/" + f.path
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s; if Debian has replaced this version, renew busybox.go, or set WARREN_DEBIAN_MIRROR to a snapshot of the archive", address, answer.Status)
	}
	data, err := io.ReadAll(io.LimitReader(answer.Body, 100<<20))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	if !isRight(data) {
		return nil, fmt.Errorf("%s does not have the SHA-256 %s", address, f.sum)
	}
	if noCache == nil && os.MkdirAll(filepath.Dir(cached), 0o755) == nil {
		_ = os.WriteFile(cached, data, 0o644) // without it, the next build downloads again
	}
	return data, nil
}

// extract returns files of a package or of a source archive, in the order of names. Names are without the first folder.
func (f debianFile) extract(ctx context.Context, names ...string) ([][]byte, error) {
	data, err := f.fetch(ctx)
	if err != nil {
		return nil, err
	}
	content, err := unpacker(path.Ext(f.path), bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.path, err)
	}
	found := make([][]byte, len(names))
	for left, files := len(names), tar.NewReader(content); left > 0; {
		h, err := files.Next()
		if err != nil {
			return nil, fmt.Errorf("%s: looking for %v: %w", f.path, names, err)
		}
		_, below, _ := strings.Cut(h.Name, "/")
		for i, name := range names {
			if name != below {
				continue
			}
			if found[i], err = io.ReadAll(files); err != nil {
				return nil, fmt.Errorf("%s: %w", f.path, err)
			}
			left--
		}
	}
	return found, nil
}

// unpacker returns the tar archive in a file with that extension.
func unpacker(extension string, packed io.Reader) (io.Reader, error) {
	switch extension {
	case ".bz2":
		return bzip2.NewReader(packed), nil
	case ".xz":
		return xz.NewReader(packed)
	case ".deb":
		for members := ar.NewReader(packed); ; {
			h, err := members.Next()
			if err != nil {
				return nil, err
			}
			if strings.HasPrefix(h.Name, "data.tar") {
				return unpacker(path.Ext(strings.TrimSuffix(h.Name, "/")), members)
			}
		}
	}
	return nil, errors.New("unknown kind of archive")
}
