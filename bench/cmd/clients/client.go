package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/loadgen"
)

// client is a program that loads a broker and prints how many messages it has moved.
type client struct {
	command func(url string) string
	seconds int
	// warmupSeconds is for a client that prints each second. The others print "begin".
	warmupSeconds int
}

func (c client) plain(at broker) (result, error) { return c.run(at.url, at.pid) }
func (c client) tls(at broker) (result, error)   { return c.run(at.tlsURL, at.pid) }

func (c client) run(url string, pid int) (result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(c.seconds+c.warmupSeconds+30)*time.Second)
	defer cancel()
	words := strings.Fields(c.command(url))
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return result{}, err
	}
	if err := cmd.Start(); err != nil {
		return result{}, err
	}
	r, err := c.read(out, func() (time.Duration, error) { return loadgen.ProcessCPU(pid) })
	if err != nil {
		cancel()
	}
	return r, errors.Join(err, cmd.Wait())
}

var (
	goLine       = regexp.MustCompile(`^in (\d+)/s  out (\d+)/s`)
	pikaLine     = regexp.MustCompile(`^end (\d+)`)
	perfTestLine = regexp.MustCompile(`time ([\d.]+) s, sent: ([\d.]+) msg/s.*received: ([\d.]+) msg/s`)
)

// read follows the output of a client. It asks for the broker's processor time as each line comes, so that messages
// and processor time are those of the same seconds: after the warm-up, and before the client deletes its queue.
func (c client) read(output io.Reader, cpu func() (time.Duration, error)) (result, error) {
	var in, out, seconds, lastLine float64
	var began, ended time.Duration
	number := func(text string) float64 {
		n, _ := strconv.ParseFloat(text, 64) // the patterns let only numbers through
		return n
	}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		now, err := cpu()
		if err != nil {
			return result{}, err
		}
		add := func(inRate, outRate, length float64) {
			in, out, seconds, ended = in+inRate*length, out+outRate*length, seconds+length, now
		}
		line, whole := lines.Text(), float64(c.seconds)
		if line == "begin" {
			began = now
		} else if m := goLine.FindStringSubmatch(line); m != nil {
			add(number(m[1]), number(m[2]), whole)
		} else if m := pikaLine.FindStringSubmatch(line); m != nil {
			add(number(m[1])/whole, number(m[1])/whole, whole)
		} else if m := perfTestLine.FindStringSubmatch(line); m != nil {
			at := number(m[1])
			if lastLine < float64(c.warmupSeconds)-0.5 {
				began = now
			} else if seconds < whole-0.5 {
				add(number(m[2]), number(m[3]), at-lastLine)
			}
			lastLine = at
		}
	}
	if out == 0 {
		return result{}, errors.New("the client has reported no messages")
	}
	return result{in: in / seconds, out: out / seconds, micros: float64((ended - began).Microseconds()) / out}, nil
}
