package upkeep

import (
	"strconv"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/internal/storage/storagetest"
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
		f.NoteJobsForFullDisk([]*command.Command{{Body: &command.Command_Load{Load: &command.Load{}}}})
		if !f.needsReserves.Load() {
			t.Error("the jobs of a backup do not get them")
		}
		f.commit(t, func(tx *store.Tx) error {
			return tx.PutJob("deleted", &store.Job{Deleted: true, Definition: &store.Definition{RunOnFullDisk: true}})
		})
		f.FindJobsForFullDisk()
		if f.needsReserves.Load() {
			t.Error("a deleted job needs them")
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
			"a returned attempt":          {&command.Command{Body: &command.Command_HandBack{HandBack: &command.HandBack{Job: "job"}}}, halfReserve},
			"a call's barrier":            {&command.Command{Id: []byte("call"), Body: barrier}, halfReserve},
			"the node's barrier":          {&command.Command{Body: barrier}, wholeReserve},
			"the raise of old data":       {&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level9}}}, wholeReserve},
			"a later raise":               {&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level9 + 1}}}, noReserve},
			"the start of a node":         {&command.Command{Body: &command.Command_Open{Open: &command.Open{}}}, wholeReserve},
			"an item of the clean-up":     {trigger("cleanup", ""), wholeReserve},
			"the clean-up's due time":     {&command.Command{Body: &command.Command_Fire{Fire: &command.Fire{Job: "cleanup"}}}, wholeReserve},
			"the clean-up's retry":        {&command.Command{Body: &command.Command_Ready{Ready: &command.Ready{Job: "cleanup"}}}, wholeReserve},
			"its returned attempt":        {&command.Command{Body: &command.Command_HandBack{HandBack: &command.HandBack{Job: "cleanup"}}}, wholeReserve},
			"its kept payload":            {&command.Command{Body: &command.Command_KeepPayload{KeepPayload: &command.KeepPayload{Job: "cleanup"}}}, wholeReserve},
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
		f.node.IsFollower = yes
		keepPayload := &command.Command{Body: &command.Command_KeepPayload{KeepPayload: &command.KeepPayload{Job: "job"}}}
		if !mayUse(result, checkpoint("job"), keepPayload) {
			t.Error("the attempts of a follower cannot end")
		}
		if mayUse(trigger("cleanup", ""), trigger("job", "")) {
			t.Error("the clean-up takes new work along")
		}
	})
}

func TestWhoMayUseWhatIsLeftOfTheReserve(t *testing.T) {
	const largest, small = 16 * mib, 3 * mib
	result, cleanup := []reserveShare{halfReserve}, []reserveShare{halfReserve, wholeReserve}
	for name, c := range map[string]struct {
		shares     []reserveShare
		left, size int64
		want       bool // on a leader
	}{
		"a result, in the first half":        {result, 9 * mib, largest, true},
		"a result, in the second half":       {result, 9*mib - 1, largest, false},
		"beside a command of the clean-up":   {cleanup, reserveEntry, largest, true},
		"a result, in a small reserve":       {result, reserveEntry + reserveForRestarts, small, true},
		"a result, in the part for restarts": {result, reserveEntry + reserveForRestarts - 1, small, false},
	} {
		r := reserveSpace{left: c.left, size: c.size, largest: largest}
		if leader, follower := r.allows(c.shares, false), r.allows(c.shares, true); leader != c.want || !follower {
			t.Errorf("%s: on a leader: %t, on a follower: %t", name, leader, follower)
		}
	}
}

func TestReservesGrowWithTheStateAndForACleanUp(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		free := func(string) (uint64, uint64, error) { return 1 << 40, 1 << 40, nil }
		dir, err := storage.Open(storage.Config{
			Dir: t.TempDir(), Node: "node", Level: command.Level, NoSync: true, NoCompaction: true,
			Logger: f.cfg.Log, RaftLogger: link.RaftLogger(f.cfg.Log), Guard: store.GuardOptions{Free: free},
		})
		must(t, err)
		defer func() { must(t, dir.Close()) }()
		files := &storagetest.Files{Directory: dir, Writing: make(chan struct{}, 1)}
		isOpen := false
		f.node.IsOpen = func() bool { return isOpen }
		k := New(dir, nil, f.node, f.cfg)
		for _, c := range []struct {
			name  string
			event func()
			want  int64
		}{
			{"while the node starts", func() { must(t, files.Grow(600_000)); k.measureSpace() }, 3 * mib},
			{"when it is open", func() { isOpen = true; k.measureSpace() }, 5 * mib},
			{"before a clean-up is stored", func() {
				k.NoteJobsForFullDisk([]*command.Command{put("cleanup", &store.Definition{RunOnFullDisk: true})})
			}, 16 * mib},
			{"after the next change", func() { must(t, files.Commit(nil, nil)); k.measureSpace() }, 16 * mib},
		} {
			c.event()
			if _, size := dir.Log.ReservedBytes(0); size != c.want {
				t.Errorf("%s: the log's reserve has %d bytes, want %d", c.name, size, c.want)
			}
		}
	})
}
