package store

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// inspectedBlobs describes the blobs of an inspected directory.
type inspectedBlobs struct {
	fs   vfs.FS
	dir  string
	all  map[uint64]bool        // the blobs that exist; true if a message needs the blob
	bad  map[uint64]*Unreadable // the blobs that were read; nil if the blob is intact
	lost map[Ref]Unreadable     // messages whose body cannot be read
}

func inspectBlobs(fsys vfs.FS, dir string) inspectedBlobs {
	s := inspectedBlobs{fsys, dir, map[uint64]bool{}, map[uint64]*Unreadable{}, map[Ref]Unreadable{}}
	names, _ := fsys.List(dir) // a missing blob is noticed when it is read
	for _, name := range names {
		if id := blobID(name); id != 0 {
			s.all[id] = false
		}
	}
	return s
}

// whole reports whether the body of a message can be read. It reads each blob only once.
func (s *inspectedBlobs) whole(p *Published, at Ref) bool {
	if p.Blob == 0 {
		return true
	}
	if _, there := s.all[p.Blob]; there {
		s.all[p.Blob] = true
	}
	bad, seen := s.bad[p.Blob]
	if !seen {
		read := int64(0)
		err := s.read(p.Blob, func(b []byte) error {
			read += int64(len(b))
			return nil
		})
		if err == nil && uint64(read) != message.Record(p.Message).BodyBytes() {
			err = errors.New("another size")
		}
		if err != nil {
			bad = &Unreadable{blobName(p.Blob), blobHeaderBytes + read}
		}
		s.bad[p.Blob] = bad
	}
	if bad != nil {
		s.lost[at] = *bad
	}
	return bad == nil
}

// read calls f with each verified part of a blob.
func (s *inspectedBlobs) read(id uint64, f func([]byte) error) error {
	r, err := openBlob(s.fs, s.dir, id)
	if err != nil {
		return err
	}
	defer r.Close()
	for {
		b, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = f(b)
		}
		if err != nil {
			return err
		}
	}
}

func (s *inspectedBlobs) sum() (n int, bytes int64, left int) {
	for id, used := range s.all {
		if !used {
			left++
			continue
		}
		n++
		if size, err := s.fs.Stat(filepath.Join(s.dir, blobName(id))); err == nil {
			bytes += size
		}
	}
	return n, bytes, left
}

// Body appends the body of a message to dst. It reads the body from the message's blob if it has one.
func (in *Inspection) Body(dst []byte, p *Published) ([]byte, error) {
	if p.Blob == 0 {
		return message.Record(p.Message).AppendBody(dst), nil
	}
	err := in.blobs.read(p.Blob, func(b []byte) error {
		dst = append(dst, b...)
		return nil
	})
	return dst, err
}

// copyBlob copies the blob of a message to the directory that receives the salvaged data.
func (in *Inspection) copyBlob(d *Disk, p *Published) (*Blob, error) {
	u, err := d.BeginBlob(int64(message.Record(p.Message).BodyBytes()))
	if err != nil {
		return nil, err
	}
	if err = in.blobs.read(p.Blob, u.Write); err == nil {
		var b *Blob
		if b, err = u.Finish(true); err == nil {
			return b, nil
		}
	}
	u.Abort()
	return nil, fmt.Errorf("copy %s: %w", blobName(p.Blob), err)
}
