package chronoshttp

import (
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
)

var paramWithoutLeader = param{name: "without_leader", kind: "boolean", doc: "what this node has, also without a majority; it may lack the newest writes"}

// sendBackup answers with a backup of the scheduler, if Config.AllowBackup is set.
func sendBackup(c *call) error {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	withoutLeader, err := c.isTrue(paramWithoutLeader.name)
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Type", c.route.media)
	c.w.Header().Set("Content-Disposition", `attachment; filename="chronos.backup"`)
	if c.r.Method == http.MethodHead {
		return c.done()
	}
	defer c.suspendWriteDeadline()() // it may wait for a leader
	w := &backupWriter{w: c.w, control: http.NewResponseController(c.w)}
	err = c.sched().BackupWith(c.ctx, w, chronos.BackupOptions{WithoutLeader: withoutLeader})
	if err != nil && w.begun {
		c.h.log.Warn("chronoshttp: backup ended early; ending the connection", "error", err)
		panic(http.ErrAbortHandler) // so that the caller does not take it for complete
	}
	if err != nil {
		c.w.Header().Del("Content-Disposition")
	}
	return err
}

// backupWriter moves the deadline of the connection with each write, because a backup may take longer
// than your http.Server allows for an answer.
type backupWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
	begun   bool
}

func (b *backupWriter) Write(p []byte) (int, error) {
	b.begun = true
	_ = b.control.SetWriteDeadline(time.Now().Add(writeTimeout)) // not every writer can
	return b.w.Write(p)
}
