package serve

import (
	"cmp"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/cli/local"
	"github.com/warrenmq/warren/internal/cluster"
)

// The places of the container image. It declares only ownVolume as a volume. So something is mounted at RabbitMQ's places only if
// the user wants the data there.
const (
	ownVolume    = "/var/lib/warren"
	rabbitVolume = "/var/lib/rabbitmq"
	rabbitData   = rabbitVolume + "/mnesia"
	rabbitFiles  = "/etc/rabbitmq"
	ourFolder    = "warren" // in RabbitMQ's places
	imageMetrics = ":15692"
)

// volumes is what a container has mounted.
type volumes struct {
	root    string // "" outside of tests
	mounted []string
	base    string // RABBITMQ_MNESIA_BASE, if it is in a volume
}

func mountedVolumes() volumes {
	var v volumes
	table, _ := os.ReadFile("/proc/self/mountinfo") // without it, only data that exists is found
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 4 {
			v.mounted = append(v.mounted, fields[4])
		}
	}
	base := filepath.Clean(os.Getenv("RABBITMQ_MNESIA_BASE"))
	if slices.ContainsFunc(v.mounted, func(at string) bool { return strings.HasPrefix(base+"/", at+"/") }) && filepath.IsAbs(base) {
		v.base = base
	}
	return v
}

// rabbitDir returns where RabbitMQ's files are read without being named.
func rabbitDir() string {
	if local.InImage() {
		return rabbitFiles
	}
	return ""
}

// dataDirectory chooses where the broker keeps its data. configured is where it would be by the settings, as an absolute path.
// Data that exists is never left behind for an empty directory. others are directories that have data, too.
func (v volumes) dataDirectory(configured string) (dir string, others []string) {
	below := filepath.Join(ownVolume, config.DefaultData) // where a WARREN_CONFIG without "data" puts it
	if configured != ownVolume && configured != below {
		return configured, nil
	}
	var found []string
	for _, dir := range []string{cmp.Or(v.base, rabbitData) + "/" + ourFolder, rabbitData + "/" + ourFolder, rabbitVolume + "/" + ourFolder, configured, ownVolume, below} {
		if v.hasData(dir) && !slices.Contains(found, dir) {
			found = append(found, dir)
		}
	}
	if len(found) > 0 {
		return found[0], found[1:]
	}
	if v.base != "" {
		return v.base + "/" + ourFolder, nil
	}
	for _, at := range []string{rabbitData, rabbitVolume} {
		if slices.Contains(v.mounted, at) {
			return at + "/" + ourFolder, nil
		}
	}
	if info, err := os.Stat(v.root + ownVolume); err == nil && info.Mode()&fs.ModeSticky != 0 && local.Owner(info) != os.Geteuid() {
		return below, nil // any user can write to a new volume, and only its owner can end that
	}
	return configured, nil
}

// hasData reports whether a broker has used a directory. One that cannot be looked into counts: it is another user's, and the
// start has to fail rather than go on without it.
func (v volumes) hasData(dir string) bool {
	if _, err := os.Stat(v.root + dir); err != nil {
		return false
	}
	for _, name := range []string{"MANIFEST", cluster.ReplicaDir} {
		if _, err := os.Stat(filepath.Join(v.root+dir, name)); !os.IsNotExist(err) {
			return true
		}
	}
	return false
}

// hasRabbitData reports whether a RabbitMQ has left its files.
func (v volumes) hasRabbitData() bool {
	entries, err := os.ReadDir(v.root + cmp.Or(v.base, rabbitData))
	return os.IsPermission(err) || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return strings.Contains(e.Name(), "@") })
}

// fitImage applies the defaults of the image that depend on the container. named: a flag or a variable names the data directory.
// The returned function says what the operator has to know, and prepares the volume.
func fitImage(c *config.Config, v volumes, named bool) (start func(*slog.Logger)) {
	var others []string
	if configured, err := filepath.Abs(c.Data); err == nil && c.Data != "" && !named {
		c.Data, others = v.dataDirectory(configured)
	}
	// The metrics need no login. So they get no more open than they are at the management port, unless a list of plugins asks for
	// them: one that does not has switched them off.
	host, _, err := net.SplitHostPort(c.Management)
	public := err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
	if _, err := os.Stat(cmp.Or(os.Getenv("RABBITMQ_ENABLED_PLUGINS_FILE"), v.root+rabbitFiles+"/enabled_plugins")); err == nil {
		public = true
	}
	decided := c.Named("metrics") || c.TLS.Metrics != ""
	if public && !decided {
		c.Metrics = imageMetrics
	}
	return func(logger *slog.Logger) {
		if !public && !decided {
			logger.Warn("port 15692 stays closed, because the management API is not open to all either; WARREN_METRICS=" + imageMetrics + " opens it")
		}
		if info, err := os.Stat(v.root + ownVolume); err == nil && c.Data == ownVolume && info.Mode()&fs.ModeSticky != 0 {
			_ = os.Chmod(v.root+ownVolume, 0o700) // only its owner can
		}
		for _, other := range others {
			logger.Warn("another directory has data too, which is not used; WARREN_DATA chooses one", "used", c.Data, "unused", other)
		}
		if c.Data != "" && c.Data != v.base+"/"+ourFolder && !strings.HasPrefix(c.Data, rabbitVolume+"/") && (slices.Contains(v.mounted, rabbitVolume) || slices.Contains(v.mounted, rabbitData)) {
			logger.Warn("the data is not in the volume at "+rabbitVolume+", and lasts only as long as the volume that it is in", "data", c.Data)
		}
		if v.hasRabbitData() {
			logger.Warn("RabbitMQ's files are left untouched, and its users, permissions, queues and messages are NOT in this broker; "+
				"to move them, start RabbitMQ on this volume again, with its old host name, and run 'warren migrate' (see warren migrate --help)", "files", cmp.Or(v.base, rabbitData))
		}
	}
}

// volumeHint says how a container gets to write to a volume at RabbitMQ's place. RabbitMQ's image starts as root and takes the
// volume over; ours does not.
func volumeHint(dir string) string {
	if !local.InImage() || !strings.HasPrefix(dir, rabbitVolume+"/") {
		return ""
	}
	info, err := os.Stat(dir)
	if err != nil {
		if info, err = os.Stat(filepath.Dir(dir)); err != nil {
			return ""
		}
	}
	return fmt.Sprintf("; run the container as the owner of the volume (user: \"%d\"), or make the folder %s in the volume and give it to user %d",
		local.Owner(info), ourFolder, os.Geteuid())
}

// readyText is what follows the start line on standard output. It has RabbitMQ's words, which Testcontainers and scripts wait for.
func (o *listeners) readyText() string {
	text := ""
	if local.InImage() {
		for _, l := range o.amqp {
			text += "started TCP listener on " + l.Addr().String() + "\n"
		}
		for _, l := range o.amqps {
			text += "started TLS (SSL) listener on " + l.Addr().String() + "\n"
		}
	}
	return text + "Server startup complete; clients can connect.\n"
}
