package serve

import (
	"log/slog"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/mgmt"
)

// process is what can change while the program runs, besides the broker.
type process struct {
	log         *logFile // nil if the log goes to stderr
	logLevel    slog.LevelVar
	memoryLimit atomic.Int64 // bytes, for the garbage collector
}

// configure sets what operators can change to what the configuration says. That lasts until a broker starts again, also if this node
// of a cluster led before.
func (p *process) configure(c *config.Config) {
	p.logLevel.Set(c.Log.Level)
	p.memoryLimit.Store(c.Limits.Memory.In(config.UsableMemoryBytes()))
}

// forOperators returns what the management API shows and changes of p.
func (p *process) forOperators() mgmt.Process {
	m := mgmt.Process{LogLevel: &p.logLevel, UsableBytes: config.UsableMemoryBytes(), MemoryLimitChanged: p.memoryLimit.Store}
	if p.log != nil {
		m.LogFile, m.ReopenLog = p.log.path, p.log.reopen
	}
	return m
}
