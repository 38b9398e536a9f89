package chronoshttp

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

// withoutLeaderHeader marks a backup that has only what one node has received.
const withoutLeaderHeader = "Chronos-Without-Leader"

var paramOwnState = param{name: "own_state", kind: "boolean", doc: "true: ask no leader, and send what the answering node has received. " +
	"That may lack acknowledged writes, so let it replace no other backup. The answer has the header " + withoutLeaderHeader}

// sendBackup answers with a backup of the scheduler, if Config.AllowBackup is set. It needs a leader, unless the request
// asks for the node's own state.
func sendBackup(c *call) error {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	ownState, err := c.isTrue(paramOwnState.name)
	if err != nil {
		return err
	}
	write := c.sched().Backup
	filename := "chronos.backup"
	if ownState {
		write = bridge.Of(c.sched()).BackupOwnState
		filename = "chronos-own-state.backup"
		c.w.Header().Set(withoutLeaderHeader, "true")
	}
	c.w.Header().Set("Content-Type", c.route.media)
	c.w.Header().Set("Content-Disposition", `attachment; filename="`+filename+`"`)
	if c.r.Method == http.MethodHead {
		return c.done()
	}
	w := &backupWriter{w: c.w, control: http.NewResponseController(c.w)}
	err = write(c.ctx, w)
	if err != nil && w.begun {
		c.h.log.Warn("chronoshttp: backup ended early; ending the connection", "error", err,
			"advice", "discard the partial download, and request the backup again")
		panic(http.ErrAbortHandler) // so that the caller does not take it for complete
	}
	if err != nil {
		c.w.Header().Del("Content-Disposition")
	}
	if errors.Is(err, chronos.ErrNoLeader) {
		return fmt.Errorf("%w; ask another node, or add own_state=true for what this one has, which may lack the newest writes", err)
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
