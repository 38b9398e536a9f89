package chronoshttp

import (
	"context"
	"net/http"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/bridge"
)

// listBackupsTimeout is how long a store may take for its list, unless it is known to be slow.
const listBackupsTimeout = 20 * time.Second

// listBackups answers with the automatic backups that the scheduler's store has now.
func listBackups(c *call) error {
	if err := c.require(Access{Action: ActionRead, Job: AllJobs}); err != nil {
		return err
	}
	store := bridge.Of(c.sched()).BackupStore
	if store == nil {
		return problem{Status: http.StatusConflict, Code: codeConflict, Detail: "this scheduler has no automatic backups: the program has to set Options.Backups"}
	}
	defer c.suspendWriteDeadline()()
	usual := bridge.Of(c.sched()).BackupListingTime()
	ctx, cancel := context.WithTimeout(c.ctx, max(listBackupsTimeout, 4*usual))
	defer cancel()
	files, err := backups.List(ctx, store)
	if err != nil { // the caller does not get its text, which a user's store may fill with a signed URL
		c.h.log.Warn("chronoshttp: cannot list the backups", "error", err,
			"advice", "check the address, credentials and permissions of the backup store")
		return problem{Status: http.StatusBadGateway, Code: codeStoreFailed, Detail: "the store of the backups cannot be listed; the program's log says why"}
	}
	out := apijson.StoredBackups{Items: []apijson.StoredBackup{}}
	for _, f := range files {
		out.Items = append(out.Items, apijson.StoredBackup{Name: f.Name, Time: f.Time, SetAside: f.SetAside})
	}
	return c.send(out)
}
