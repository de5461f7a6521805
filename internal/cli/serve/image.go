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
	rabbitFiles  = local.RabbitFiles
	ourFolder    = "warren" // in RabbitMQ's places
	imageMetrics = ":15692"
)

// volumes is what a container has mounted.
type volumes struct {
	root    string // "" outside of tests
	mounted []string
	// Where RabbitMQ is told to keep the data of all nodes and that of this node, or "".
	base, node string
}

func mountedVolumes() volumes {
	var v volumes
	table, _ := os.ReadFile("/proc/self/mountinfo") // without it, only data that exists is found
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 4 {
			v.mounted = append(v.mounted, strings.ReplaceAll(fields[4], `\040`, " "))
		}
	}
	v.base, v.node = config.RabbitDataFolders(config.Sources{Getenv: os.LookupEnv, RabbitDir: rabbitFiles})
	return v
}

// volumeOf returns where the volume is mounted that has a folder, or "" if it is in the container itself.
func (v volumes) volumeOf(dir string) (at string) {
	for _, m := range v.mounted {
		if len(m) > len(at) && strings.HasPrefix(dir+"/", m+"/") {
			at = m
		}
	}
	return at
}

// nodeFolder returns the folder of RabbitMQ's node, if it is named or has a volume of its own.
func (v volumes) nodeFolder() string {
	for _, m := range v.mounted {
		if v.node == "" && filepath.Dir(m) == cmp.Or(v.base, rabbitData) && strings.Contains(filepath.Base(m), "@") {
			return m
		}
	}
	return v.node
}

// rabbitPlace returns the folder in the user's volume that is to hold ourFolder, or "" if there is no such volume. That is the
// volume in which RabbitMQ would keep its data. Where there is a choice, the folder is outside of that of RabbitMQ's node.
func (v volumes) rabbitPlace() string {
	node := v.nodeFolder()
	at := cmp.Or(v.volumeOf(node), v.volumeOf(v.base), v.volumeOf(rabbitData))
	for _, dir := range []string{v.base, rabbitVolume, rabbitData, node} {
		if at != "" && v.volumeOf(dir) == at {
			return dir
		}
	}
	return ""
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
	place := v.rabbitPlace()
	for _, dir := range []string{cmp.Or(place, rabbitData) + "/" + ourFolder, cmp.Or(v.base, rabbitData) + "/" + ourFolder,
		rabbitData + "/" + ourFolder, rabbitVolume + "/" + ourFolder, configured, ownVolume, below} {
		if v.hasData(dir) && !slices.Contains(found, dir) {
			found = append(found, dir)
		}
	}
	if len(found) > 0 {
		return found[0], found[1:]
	}
	if place != "" {
		return place + "/" + ourFolder, nil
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
	node := v.nodeFolder()
	entries, err := os.ReadDir(v.root + cmp.Or(node, v.base, rabbitData))
	return os.IsPermission(err) || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return strings.Contains(e.Name(), "@") || node != "" && e.Name() != ourFolder && e.Name() != "lost+found"
	})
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
		switch at, named := v.volumeOf(v.rabbitPlace()), cmp.Or(v.node, v.base); {
		case c.Data == "":
		case at != "" && v.volumeOf(c.Data) != at:
			logger.Warn("the data is not in the volume at "+at+", and lasts only as long as the volume that it is in", "data", c.Data)
		case named != "" && v.volumeOf(named) == "":
			logger.Warn("RABBITMQ_MNESIA_BASE or RABBITMQ_MNESIA_DIR names a folder that is in no volume, so it is not used", "folder", named, "data", c.Data)
		}
		if v.hasRabbitData() {
			logger.Warn("RabbitMQ's files are left untouched, and its users, permissions, queues and messages are NOT in this broker; "+
				"to move them, start RabbitMQ on this volume again, with its old host name, and run 'warren migrate' (see warren migrate --help)", "files", cmp.Or(v.node, v.base, rabbitData))
		}
	}
}

// volumeHint says how a container gets to write to a volume at RabbitMQ's place. One that starts as root needs no hint, see
// LeaveRoot.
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
