package ctl

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// runtimeVerbs change settings until the next start of the broker. RabbitMQ's API cannot do that.
func runtimeVerbs() []Verb {
	const differs = "it only works with WarrenMQ, because RabbitMQ's API cannot change it"
	return []Verb{
		{Name: "set_vm_memory_high_watermark", Args: "FRACTION [SIZE]", Differs: differs, run: setMemoryLimit,
			Short: "Block publishers above this FRACTION of the memory (0.6), or above a size (absolute 2GiB), until the next start; 0 blocks them at once"},
		{Name: "set_disk_free_limit", Args: "SIZE [FRACTION]", Differs: differs, run: setDiskLimit,
			Short: "Block publishers when the disk has less free space than SIZE (2GB), or than a fraction of the memory (mem_relative 1.5), until the next start"},
		{Name: "set_log_level", Args: "LEVEL", Short: "Log only from this level on, until the next start: debug, info, warning, error, critical or none", Differs: differs, run: func(c *call) error {
			return c.setRuntime("log_level", c.arg(0), "the log level is now "+c.arg(0))
		}},
		{Name: "suspend_listeners", Short: "Refuse new clients, and keep those that are connected", run: maintenance("suspend", "new clients are refused; warren ctl resume_listeners ends that"),
			Differs: "clients are refused when they log in, not when they connect, and health checks show the node as in maintenance mode. It only works with WarrenMQ"},
		{Name: "resume_listeners", Short: "Accept clients again: the same as revive", Differs: needsWarren, run: maintenance("undrain", "the node accepts clients")},
		{Name: "log_location", Short: "Print where the broker writes its log", run: logLocation, flags: []flag{
			{name: "all", short: "a", isSwitch: true, usage: "without effect: all places are printed in any case"},
		}},
		{Name: "rotate_logs", Short: "Continue the log in a new file, after the old one was renamed", Differs: "it only works with WarrenMQ, and renames nothing: logrotate does", run: func(c *call) error {
			if err := c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodPost, Path: path("warren", "reopen-log")}, nil); err != nil {
				return c.onlyWarren(err)
			}
			return c.say("the log file is open again")
		}},
	}
}

// onlyWarren explains why RabbitMQ does not know the request.
func (c *call) onlyWarren(err error) error {
	if code := status(err); code == http.StatusNotFound || code == http.StatusMethodNotAllowed {
		return fmt.Errorf("%s cannot do this over HTTP: with RabbitMQ, use rabbitmqctl where the node runs", c.api.Address())
	}
	return err
}

func (c *call) setRuntime(name string, value any, done string) error {
	if err := c.put(path("warren", "runtime"), object{name: value}); err != nil {
		return c.onlyWarren(err)
	}
	return c.say("%s, until the broker starts again", done)
}

// shareOfMemory returns a fraction of the memory that the broker may use.
func (c *call) shareOfMemory(text string, most float64) (int64, error) {
	share, err := strconv.ParseFloat(text, 64)
	if err != nil || !(share >= 0 && share <= most) {
		return 0, c.usage("%q is not a fraction of the memory from 0 to %g", text, most)
	}
	if share == 0 {
		return 0, nil
	}
	now, err := c.api.Object(c.ctx(), path("warren", "runtime"))
	if err != nil {
		return 0, c.onlyWarren(err)
	}
	usable := number(now["memory_usable"])
	if usable == 0 {
		return 0, fmt.Errorf("%s does not know how much memory it may use: name a size", c.api.Address())
	}
	return int64(share * float64(usable)), nil
}

func setMemoryLimit(c *call) error {
	var bytes int64
	var err error
	switch {
	case c.arg(0) == "absolute" && len(c.args) == 2:
		bytes, err = c.sizeArgument(1)
	case len(c.args) == 1:
		bytes, err = c.shareOfMemory(c.arg(0), 1)
	default:
		err = c.usage("write a fraction such as 0.6, or absolute and a size")
	}
	if err != nil {
		return err
	}
	// Scripts raise the alarm with a limit that no RabbitMQ is ever below. An empty broker here would be.
	if bytes < 1<<20 {
		return c.setRuntime("memory_limit", 0, "publishers are blocked")
	}
	return c.setRuntime("memory_limit", bytes, "publishers are blocked above "+size(json.Number(strconv.FormatInt(bytes, 10))))
}

func setDiskLimit(c *call) error {
	var bytes int64
	var err error
	switch {
	case c.arg(0) == "mem_relative" && len(c.args) == 2:
		bytes, err = c.shareOfMemory(c.arg(1), 1000)
	case len(c.args) == 1:
		bytes, err = c.sizeArgument(0)
	default:
		err = c.usage("write a size such as 2GB, or mem_relative and a fraction")
	}
	if err != nil {
		return err
	}
	return c.setRuntime("disk_free_limit", bytes, "publishers are blocked when less than "+size(json.Number(strconv.FormatInt(bytes, 10)))+" of the disk are free")
}

// sizeArgument reads a number of bytes with RabbitMQ's units: k, M, G, T and KiB are powers of 1024,
// and kB, MB, GB, TB are powers of 1000.
func (c *call) sizeArgument(i int) (int64, error) {
	text := strings.TrimSpace(c.arg(i))
	digits := strings.TrimRight(text, "kKMGTPiB ")
	n, err := strconv.ParseFloat(digits, 64)
	unit := strings.ToUpper(strings.TrimSpace(text[len(digits):]))
	factor := 1.0
	if unit != "" && unit != "B" {
		base := 1024.0
		if len(unit) == 2 && unit[1] == 'B' {
			base = 1000
		} else if rest := unit[1:]; rest != "" && rest != "IB" {
			err = strconv.ErrSyntax
		}
		power := strings.IndexByte("KMGTP", unit[0]) + 1
		if power == 0 {
			err = strconv.ErrSyntax
		}
		factor = math.Pow(base, float64(power))
	}
	if err != nil || !(n >= 0 && n*factor < 1<<62) {
		return 0, c.usage("%q is not a size such as 1073741824, 512MiB or 2GB", c.arg(i))
	}
	return int64(n * factor), nil
}

func logLocation(c *call) error {
	node, err := c.node()
	if err != nil {
		return err
	}
	files, _ := node["log_files"].([]any)
	for _, f := range files {
		if err := c.line(cell(f)); err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return c.say("the program in which the broker runs has the log")
	}
	return nil
}
