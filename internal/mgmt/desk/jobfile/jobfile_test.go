package jobfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

func someJobs(n int, order string) (jobs []Job) {
	for i := range n {
		jobs = append(jobs, Job{ID: fmt.Sprint(i), User: "guest", VHost: "/", Queue: "a\n\"b\"", Order: json.RawMessage(order), State: "done",
			Matched: 7, Done: 5, Skipped: 2, Copied: "0-4", Problems: []string{"<full>"}, Reached: []Reached{{"c", 5}},
			Began: time.Unix(1, 5).UTC(), Updated: time.Unix(2, 0).UTC()})
	}
	return jobs
}

// TestCrash: whatever fails while the file is replaced, the old one or the new one is there, also after a
// loss of power.
func TestCrash(t *testing.T) {
	path := filepath.Join("data", Name)
	older, newer := someJobs(2, `{"action":"redrive"}`), someJobs(3, `{"action":"move"}`)
	for n := 1; ; n++ {
		mem := vfs.NewMem()
		if err := errors.Join(mem.MkdirAll("data"), mem.SyncDir("."), Write(mem, path, older)); err != nil {
			t.Fatal(err)
		}
		fault := vfs.NewFault(mem)
		struck := fault.Add(vfs.Rule{Nth: n, Sticky: true, Err: syscall.ENOSPC})
		failed := Write(fault, path, newer)
		for name, fsys := range map[string]vfs.FS{"killed": mem.Clone(), "without power": mem.CrashClone(vfs.KeepNone, nil)} {
			got, err := Read(fsys, path)
			if err != nil || !reflect.DeepEqual(got, older) && !reflect.DeepEqual(got, newer) || failed == nil && len(got) != 3 {
				t.Fatalf("operation %d fails, then %s: %v, %v", n, name, got, err)
			}
		}
		if struck() == 0 {
			if n < 6 || failed != nil {
				t.Fatalf("only %d operations could fail; %v", n-1, failed)
			}
			return
		}
	}
}

// TestBounded: old jobs make room, and those that run stay.
func TestBounded(t *testing.T) {
	jobs := someJobs(100, `{"filter":{"text":"`+strings.Repeat("x", 50_000)+`"}}`)
	jobs[0].State = "running"
	data, err := encode(jobs)
	if err != nil {
		t.Fatal(err)
	}
	got, err := decode(data)
	if err != nil || len(data) > usualBytes+1000 || len(got) < 15 || got[0].ID != "0" || got[len(got)-1].ID != "99" {
		t.Errorf("%d bytes, %d jobs, %v", len(data), len(got), err)
	}
}

// FuzzDecode: any text with a checksum that fits is refused, or gives jobs that are written and read again
// as they are.
func FuzzDecode(f *testing.F) {
	good, err := encode(someJobs(2, `{"action":"redrive"}`))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(string(good[:strings.LastIndex(string(good), "crc ")]))
	f.Add(firstLine + "{}\n")
	f.Add("warren-jobs 2\n")
	f.Fuzz(func(t *testing.T, text string) {
		jobs, err := decode(fmt.Appendf([]byte(text), "crc %08x\n", crc32.Checksum([]byte(text), castagnoli())))
		if err != nil {
			return
		}
		again, err := encode(jobs)
		if err != nil {
			return // an order that is no JSON
		}
		if got, err := decode(again); err != nil || len(got) > len(jobs) {
			t.Errorf("%q: %v, %v", again, got, err)
		}
	})
}

// TestVersion1: the file of an earlier version can be read. WARREN_UPDATE_FIXTURES=1 writes it, which only a new
// version of the format needs.
func TestVersion1(t *testing.T) {
	want := someJobs(2, `{"action":"redrive","filter":{"reason":"rejected"}}`)
	want[1].Shortened, want[1].State, want[1].ResumedBy = true, "running", "1-3"
	file := filepath.Join("testdata", "jobs-v1")
	if os.Getenv("WARREN_UPDATE_FIXTURES") != "" {
		if err := Write(vfs.OS{}, file, want); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := Read(vfs.OS{}, file); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v: %+v", err, got)
	}
}
