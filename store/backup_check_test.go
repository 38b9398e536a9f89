package store

import (
	"errors"
	"slices"
	"testing"
)

func TestBackupWithABackfill(t *testing.T) {
	for _, c := range []struct {
		job    string
		number uint64
		want   error
	}{{"j", 5, nil}, {"other", 5, ErrCorrupt}, {"j", 6, ErrCorrupt}} {
		s := open(t, Options{InMemory: true})
		change(t, s, func(tx *Tx) error {
			return errors.Join(changeJob(tx, seenChange{job: "j", id: 5}, false), tx.PutBackfill(c.job, &BackfillCount{Number: c.number}))
		})
		if err := s.View(func(r *Reader) error { return r.CheckLoadable(t.Context()) }); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// A backup with right checksums may still say what no scheduler can continue from.
func TestBackupWithWork(t *testing.T) {
	s := open(t, Options{InMemory: true})
	exec := ExecutionKey(1, Origin_ORIGIN_TRIGGER, "a")
	// reminder is a trigger that waits for its time at a position in a group, which lists it as members say.
	reminder := func(position uint64, members ...Member) func(*Tx) error {
		return func(tx *Tx) error {
			x := &Execution{Origin: Origin_ORIGIN_TRIGGER, Status: Status_STATUS_PENDING, Wait: Wait_WAIT_TRIGGER, ReadyAt: 9, Group: "g", GroupPosition: position}
			err := errors.Join(tx.PutExecution("j", exec, x), tx.PutWaitingTrigger("j", TriggerEntry{At: 9, Exec: exec}), tx.PutSchedule("j", &Schedule{WaitingTriggers: 1}))
			for _, m := range members {
				err = errors.Join(err, tx.InsertMember(m))
			}
			return err
		}
	}
	member := func(group string, list GroupList, position uint64) Member {
		return Member{Group: GroupID{Job: "j", Name: group}, List: list, Position: position, Exec: exec}
	}
	active := func(wait Wait, members ...Member) func(*Tx) error {
		return func(tx *Tx) error {
			err := errors.Join(tx.PutExecution("j", exec, &Execution{Status: Status_STATUS_PENDING, Wait: wait}), tx.PutSchedule("j", &Schedule{Active: 1}))
			for _, m := range members {
				err = errors.Join(err, tx.InsertMember(m))
			}
			return err
		}
	}
	due := func(kind DueKind) func(*Tx) error {
		return func(tx *Tx) error { return tx.PutDue(DueEntry{At: 1, Kind: kind, Job: "j", Exec: exec}) }
	}
	raw := func(key string, payload ...byte) func(*Tx) error {
		return func(tx *Tx) error { return tx.Load([]byte(key), payload) }
	}
	notText, _ := (&Execution{Status: Status_STATUS_SUCCEEDED, Note: "\xff"}).MarshalVT()
	ended, _ := (&Execution{Status: Status_STATUS_SUCCEEDED}).MarshalVT()
	for name, c := range map[string]struct {
		put  func(*Tx) error
		want error
	}{
		"a reminder":                     {reminder(3, member("g", TimedList, 3)), nil},
		"that its group does not list":   {reminder(3), ErrCorrupt},
		"that another group lists":       {reminder(3, member("other", TimedList, 3)), ErrCorrupt},
		"at a position yet to be issued": {reminder(6, member("g", TimedList, 6)), ErrCorrupt},
		"an item in its line":            {active(Wait_WAIT_TURN, member("g", LineList, 3)), nil},
		"a line without its item":        {func(tx *Tx) error { return tx.InsertMember(member("g", LineList, 3)) }, ErrCorrupt},
		"an attempt on a node":           {active(Wait_WAIT_ASSIGNED), ErrCorrupt},
		"a deadline of no execution":     {due(DueDeadline), ErrCorrupt},
		"a retry of no execution":        {due(DueReady), ErrCorrupt},
		"an expiry of no execution":      {due(DueExpiry), ErrCorrupt},
		"an ended execution":             {raw(prefixExecutions+"j\x00"+exec, ended...), nil},
		"without a job in its key":       {raw(prefixExecutions+"\x00"+exec, ended...), ErrFormat},
		"with a note that is no text":    {raw(prefixExecutions+"j\x00"+exec, notText...), ErrCorrupt},
		"with a field of the wrong type": {raw(prefixExecutions+"j\x00"+exec, slices.Concat(ended, []byte{1<<3 | 5, 0, 0, 0, 0})...), ErrCorrupt},
		"a former key without a job":     {raw(prefixFormerKeys + "key"), ErrFormat},
	} {
		change(t, s, func(tx *Tx) error {
			_, err := tx.UnloadWithWork(&Loading{}, 100) // the case before
			return err
		})
		change(t, s, func(tx *Tx) error { return errors.Join(changeJob(tx, seenChange{job: "j", id: 5}, false), c.put(tx)) })
		if err := s.View(func(r *Reader) error { return r.CheckLoadableWithWork(t.Context()) }); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
