package chronoshttp

import (
	"errors"
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
)

// withoutLeaderHeader marks a backup that has only what one node has received.
const withoutLeaderHeader = "Chronos-Without-Leader"

// sendBackup answers with a backup of the scheduler, if Config.AllowBackup is set.
func sendBackup(c *call) error {
	if !c.h.config.AllowBackup {
		return problem{Status: http.StatusForbidden, Code: codeForbidden,
			Detail: "backups have the secrets of webhooks, so the program has to allow them: Config.AllowBackup of chronoshttp"}
	}
	if err := c.require(Access{Action: ActionBackup, Job: AllJobs}); err != nil {
		return err
	}
	c.w.Header().Set("Content-Type", c.route.media)
	c.w.Header().Set("Content-Disposition", `attachment; filename="chronos.backup"`)
	if c.r.Method == http.MethodHead {
		return c.done()
	}
	if errors.Is(c.sched().Sync(c.ctx), chronos.ErrNoLeader) { // Backup reports any other error
		c.w.Header().Set(withoutLeaderHeader, "true")
	}
	w := &backupWriter{w: c.w, control: http.NewResponseController(c.w)}
	err := c.sched().Backup(c.ctx, w)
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
