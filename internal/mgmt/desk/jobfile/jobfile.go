package jobfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

const (
	// Name is the file's name in a data directory.
	Name = "JOBS"

	firstLine = "warren-jobs 1\n"
	// usualBytes is the size above which Write leaves out jobs that have ended, oldest first.
	// Jobs that still run are always in the file. maxBytes is the largest file that Read accepts.
	usualBytes = 1 << 20
	maxBytes   = 16 << 20
)

// Job is a job as the file has it.
type Job struct {
	ID    string `json:"id"`
	User  string `json:"user"`
	VHost string `json:"vhost"`
	Queue string `json:"queue"`
	// Order is the body of the request that started the job. If it was too long, it lacks the
	// fields filter and edit, and Shortened is true.
	Order     json.RawMessage `json:"order"`
	Shortened bool            `json:"shortened,omitempty"`
	State     string          `json:"state"`
	Matched   int             `json:"matched"`
	Done      int             `json:"done"`
	Skipped   int             `json:"skipped"`
	// Copied is the id of the last message that a copy has published, "" at first.
	Copied    string    `json:"copied,omitempty"`
	Problems  []string  `json:"problems,omitempty"`
	Reached   []Reached `json:"reached,omitempty"`
	ResumedBy string    `json:"resumed_by,omitempty"` // the id of the job that does the rest
	Began     time.Time `json:"began"`
	Updated   time.Time `json:"updated"` // when the job ended, or when the file was written if it still ran
}

// Running tells whether the job had not ended when the file was written.
func (j *Job) Running() bool { return j.State == "counting" || j.State == "running" }

// Reached is a queue to which a job has sent messages.
type Reached struct {
	Queue    string `json:"queue"`
	Messages int    `json:"messages"`
}

// ErrDamaged says that the file is not as it was written.
var ErrDamaged = errors.New("the file is damaged")

// Read returns the jobs in the file, oldest first. If there is no file, there are none.
func Read(fsys vfs.FS, path string) ([]Job, error) {
	size, err := fsys.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil && size > maxBytes {
		err = fmt.Errorf("%w: it has %d bytes", ErrDamaged, size)
	}
	if err != nil {
		return nil, err
	}
	data, err := vfs.ReadFile(fsys, path)
	if err != nil {
		return nil, err
	}
	return decode(data)
}

// Write replaces the file. The new one is durable when Write returns nil. After an error, the
// file is still whole: it is the old one or the new one.
func Write(fsys vfs.FS, path string, jobs []Job) error {
	data, err := encode(jobs)
	if err != nil {
		return err
	}
	part := path + ".new"
	if err = vfs.WriteFile(fsys, part, data); err == nil {
		err = fsys.Rename(part, path)
	}
	if err != nil {
		_ = fsys.Remove(part) // a full disk needs the space; the first error is the one that matters
		return err
	}
	return fsys.SyncDir(filepath.Dir(path))
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

func encode(jobs []Job) ([]byte, error) {
	lines, size := make([][]byte, len(jobs)), 0
	for i := range jobs {
		line, err := json.Marshal(&jobs[i])
		if err != nil {
			return nil, err
		}
		lines[i] = append(line, '\n')
		size += len(lines[i])
	}
	for i := range lines {
		if size > usualBytes && !jobs[i].Running() {
			size -= len(lines[i])
			lines[i] = nil
		}
	}
	data := slices.Concat([]byte(firstLine), bytes.Join(lines, nil))
	return fmt.Appendf(data, "crc %08x\n", crc32.Checksum(data, castagnoli())), nil
}

func decode(data []byte) ([]Job, error) {
	end := bytes.LastIndex(data, []byte("crc "))
	if end < 0 || string(data[end:]) != fmt.Sprintf("crc %08x\n", crc32.Checksum(data[:end], castagnoli())) {
		return nil, fmt.Errorf("%w: its checksum is wrong or missing", ErrDamaged)
	}
	lines, ok := bytes.CutPrefix(data[:end], []byte(firstLine))
	if !ok {
		return nil, errors.New("the file was written by a newer version")
	}
	var jobs []Job
	for line := range bytes.Lines(lines) {
		var j Job
		if err := json.Unmarshal(line, &j); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		jobs = append(jobs, j)
	}
	return jobs, nil
}
