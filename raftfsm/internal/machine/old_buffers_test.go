package machine

import (
	"errors"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A long record is refused at exactly the size at which the store refuses it.
func TestLongScheduleHasTheLimitOfTheStore(t *testing.T) {
	tx := memoryStore(t).Begin()
	defer tx.Discard()
	e := &entry{tx: transaction{tx}, longSchedules: map[string]*longSchedule{}}
	st := &store.Schedule{Buffer: make([]string, longBuffer)}
	refused := 0
	for length := store.MaxRecord - 2*longBuffer - 15; length < store.MaxRecord-2*longBuffer; length++ {
		st.PauseNote = strings.Repeat("x", length)
		want := errors.Is(tx.PutSchedule("j", st), store.ErrTooBig)
		if got := errors.Is(e.writeSchedule("j", st), store.ErrTooBig); got != want {
			t.Errorf("%d bytes are refused: %v", st.SizeVT(), got)
		} else if got {
			refused++
		}
	}
	if refused == 0 || refused == 15 {
		t.Errorf("%d of 15 are refused, so the limit is elsewhere", refused)
	}
}

// digestAfterOverflow is the digest of the state that commit 7427a8a makes of the log of
// TestBufferOverflowAtLevel4.
const digestAfterOverflow = 0x28a4ebeaee862171

// At feature level 4, an edit that forbids overlaps fills the schedule record with the backlog. The result
// is that of older releases, but the work is linear. Level 5 then frees the job.
func TestBufferOverflowAtLevel4(t *testing.T) {
	t.Parallel()
	const n, fit = 2_600, 2_300
	b := newBacklog(t, level4, keyed(&store.Definition{Handler: "h", Overlap: allowAll}))
	b.add(n, func(exec string) *command.Command { // long keys fill the record sooner
		return triggerCommand(&command.Trigger{Job: "j", Execution: exec + strings.Repeat("x", store.MaxRecord/fit-len(exec)-3)})
	})
	b.commit(b.edit(forbidOverlaps))
	for b.finish(store.Status_STATUS_SUCCEEDED); b.last.More; {
		b.bounded("overflow", barrierCommand())
	}
	_, st := b.state("j")
	if postponed := int(st.Active) - 1; postponed < 100 || postponed+len(st.Buffer) != n-3 {
		t.Fatalf("%d are active, and %d buffered", st.Active, len(st.Buffer))
	}
	if got := b.f.st.Applied().Digest; got != digestAfterOverflow {
		t.Errorf("the digest is %#x", got)
	}
	sameDerived(t, b.f)

	b.commit(&command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: level5}}})
	b.finish(store.Status_STATUS_SUCCEEDED)
	_, st = b.state("j")
	if len(st.Buffer) != bufferMax || store.Unfinished(st) != n-3 {
		t.Errorf("%d are buffered, of %d", len(st.Buffer), store.Unfinished(st))
	}
}

// A buffer that is long at the beginning of an entry and short at its end is stored as it is then.
func TestLongBufferBecomesShort(t *testing.T) {
	t.Parallel()
	b := triggered(&store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_BUFFER_ALL}, &command.Trigger{})(t, longBuffer+2)
	_, before := b.state("j")
	b.commit(cancelCommand(before.Buffer[0]), cancelCommand(before.Buffer[1]))
	if _, st := b.state("j"); len(st.Buffer) != longBuffer-1 {
		t.Errorf("the buffer has %d", len(st.Buffer))
	}
}
