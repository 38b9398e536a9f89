package chronoshttp

import (
	"fmt"
	"hash/fnv"
	"strconv"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

var paramPauseTag = param{name: "pause_tag", kind: "string", doc: "state.pause_tag as it was seen, or the word none if the job had no pause: 409 if the job has other pauses by now. A job that is not paused then stays as it is, and keeps a skip"}

// pauseTag names the pauses that a job has.
func pauseTag(st *store.Schedule) string {
	hash := fnv.New64a()
	_, _ = fmt.Fprint(hash, st.PausedAt, st.PauseHoldsAll)
	for _, p := range store.PausesOf(st) {
		_, _ = fmt.Fprintf(hash, "%q%q%d", p.Actor, p.Note, p.Until)
	}
	return strconv.FormatUint(hash.Sum64(), 16)
}

// addPauses adds to the state of a paused job all that a resume would end.
func (c *call) addPauses(j *apijson.Job) error {
	if !j.State.Paused {
		return nil
	}
	source := bridge.Of(c.sched()).Source
	return source.View(func(r *store.Reader) error {
		st, err := r.Schedule(j.ID)
		if err != nil || !st.GetPaused() {
			return err
		}
		j.State.PauseTag = pauseTag(st)
		for _, p := range store.PausesOf(st) {
			shown := apijson.Pause{Actor: p.Actor, Note: p.Note}
			if p.Until != 0 {
				shown.Until = time.Unix(0, p.Until).UTC()
			}
			if p.Until == 0 || shown.Until.After(source.Now()) {
				j.State.Pauses = append(j.State.Pauses, shown)
			}
		}
		return nil
	})
}

// resumeSeen ends the pauses that a tag names, and reports whether the job was paused.
func (c *call) resumeSeen(tag string) (resumed bool, err error) {
	return bridge.CallsOf(c.sched()).ResumeIf(c.ctx, c.id, func(st *store.Schedule) error {
		if pauseTag(st) != tag {
			return fmt.Errorf("%w: job %q was paused anew since you have read it, and stays paused", chronos.ErrConflict, c.id)
		}
		return nil
	})
}
