package notable

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func TestWhichJobChangesAreNotable(t *testing.T) {
	f := newFixture(t)
	for job, version := range map[string]uint64{"own": 1, "foreign": 1, "own-edited": 2} {
		f.must(f.Tx.PutJob(job, &store.Job{Version: version, Actor: "ada"}))
	}
	call, upkeep, bulk := &command.Command{}, &command.Command{Actor: ChronosActor}, &command.Command{PartOf: &store.Notable{}}
	for _, c := range []struct {
		cause  *command.Command
		change command.Change
	}{
		{call, command.Change{Kind: command.JobPut, Job: "created", Actor: "ada"}},
		{call, command.Change{Kind: command.JobPut, Job: "edited", Actor: "ada", Note: "why", Replaces: 1}},
		{bulk, command.Change{Kind: command.JobPut, Job: "declared", Replaces: 1}},
		{call, command.Change{Kind: command.JobResumed, Job: "resumed"}},
		{upkeep, command.Change{Kind: command.JobResumed, Job: "timed"}},
		{call, command.Change{Kind: command.JobPaused, Job: "failed", Note: "execution 1", Self: true}},
		{bulk, command.Change{Kind: command.JobPaused, Job: "failed-in-bulk", Note: "execution 2", Self: true}},
		{call, command.Change{Kind: command.JobDeleted, Job: "done", Actor: "ada", Self: true}},
		{call, command.Change{Kind: command.JobDeleted, Job: "anonymous"}},
		{call, command.Change{Kind: command.JobDeleted, Job: "own", Actor: "ada"}},
		{call, command.Change{Kind: command.JobDeleted, Job: "own-edited", Actor: "ada"}},
		{call, command.Change{Kind: command.JobDeleted, Job: "foreign", Actor: "bob"}},
	} {
		f.must(f.NoteJobChange(c.change, c.cause))
	}
	f.want(summary, "JOBS_EDITED ada why 1 [edited]; JOBS_DELETED bob 1 [foreign]; JOBS_DELETED ada 1 [own-edited]; "+
		"JOBS_PAUSED chronos 2 [failed failed-in-bulk]; JOBS_RESUMED 1 [resumed]")
}
