package upkeep

import (
	"strconv"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func TestStartDoesNotReadManyJobs(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		stored := 0
		for _, jobs := range []int{1000, 1001} {
			f.commit(t, func(tx *store.Tx) (err error) {
				for ; stored < jobs && err == nil; stored++ {
					err = tx.PutJob(strconv.Itoa(stored), &store.Job{Definition: &store.Definition{Handler: "h"}})
				}
				return err
			})
			f.FindJobsForFullDisk()
			if got := f.needsReserves.Load(); got != (jobs == 1001) {
				t.Errorf("with %d jobs: %v", jobs, got)
			}
		}
	})
}

func TestJobForAFullDiskGetsTheWholeReserves(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.NoteJobsForFullDisk([]*command.Command{put("job", &store.Definition{}), trigger("job", "")})
		if f.needsReserves.Load() {
			t.Error("an ordinary job needs them")
		}
		f.NoteJobsForFullDisk([]*command.Command{put("cleanup", &store.Definition{RunOnFullDisk: true})})
		if !f.needsReserves.Swap(false) {
			t.Error("a new job does not get them")
		}
		f.putJobs(t)
		f.FindJobsForFullDisk()
		if !f.needsReserves.Load() {
			t.Error("a stored job does not get them")
		}
	})
}

func TestSharesOfTheReserve(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.putJobs(t)
		barrier := &command.Command_Barrier{Barrier: &command.Barrier{}}
		for name, c := range map[string]struct {
			command *command.Command
			want    reserveShare
		}{
			"an item":                     {trigger("job", ""), noReserve},
			"an item of no job":           {trigger("unknown", ""), noReserve},
			"a checkpoint":                {checkpoint("job"), noReserve},
			"an edit of the clean-up":     {put("cleanup", &store.Definition{}), noReserve},
			"a result":                    {finish(&command.Finish{Job: "job"}), halfReserve},
			"a call's barrier":            {&command.Command{Id: []byte("call"), Body: barrier}, halfReserve},
			"the node's barrier":          {&command.Command{Body: barrier}, wholeReserve},
			"the start of a node":         {&command.Command{Body: &command.Command_Open{Open: &command.Open{}}}, wholeReserve},
			"an item of the clean-up":     {trigger("cleanup", ""), wholeReserve},
			"the clean-up's result":       {finish(&command.Finish{Job: "cleanup"}), wholeReserve},
			"the clean-up's checkpoint":   {checkpoint("cleanup"), wholeReserve},
			"the clean-up's cancellation": {cancel("cleanup"), wholeReserve},
		} {
			shares, err := f.reserveShares([]*command.Command{c.command})
			if err != nil || shares[0] != c.want {
				t.Errorf("%s: %v, want %d; %v", name, shares, c.want, err)
			}
		}
	})
}

// These files have no reserve at all.
func TestOnlyAFollowerGoesOnWithoutAReserve(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.putJobs(t)
		mayUse := func(cmds ...*command.Command) bool {
			var body []byte
			for _, c := range cmds {
				var err error
				body, err = command.Append(body, c)
				must(t, err)
			}
			return f.MayUseReserve(body)
		}
		result := finish(&command.Finish{Job: "job"})
		if mayUse(trigger("cleanup", "")) || mayUse(result) {
			t.Error("a leader goes on")
		}
		f.node.Follows = yes
		keepPayload := &command.Command{Body: &command.Command_KeepPayload{KeepPayload: &command.KeepPayload{Job: "job"}}}
		if !mayUse(result, checkpoint("job"), keepPayload) {
			t.Error("the attempts of a follower cannot end")
		}
		if mayUse(trigger("cleanup", ""), trigger("job", "")) {
			t.Error("the clean-up takes new work along")
		}
	})
}
