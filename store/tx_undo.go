package store

// undoEntry is the value of a record before a write. The transactions of a store reuse one list of
// them.
type undoEntry struct {
	record        *cachedRecord
	oldValue      []byte
	oldDecodedJob *Job
	oldEvict      bool
	readAgain     bool // the old value is the committed one, which is not in memory
}

// undoEntry returns what Undo needs to bring the record back to its present state.
func (c *cachedRecord) undoEntry() undoEntry {
	return undoEntry{record: c, oldValue: c.value, oldDecodedJob: c.decodedJob, oldEvict: c.evict}
}

// Mark is a point in a transaction that Undo goes back to.
type Mark struct {
	writes  int
	applied appliedFields
	unpacks bool
}

// Mark returns a savepoint of the transaction, to which Undo can go back. It is valid until Keep makes
// the writes so far final.
func (t *Tx) Mark() Mark {
	m := Mark{applied: fieldsOf(t.applied), unpacks: t.staging.unpacks}
	if t.cache != nil {
		m.writes = len(t.cache.undo)
	}
	return m
}

// Undo reverts all writes since a mark, newest first. It also restores the log position and counters of
// the transaction (Applied). If it cannot read a deleted record again, the transaction ends with that error.
func (t *Tx) Undo(m Mark) {
	m.applied.restoreInto(t.applied)
	t.staging.unpacks = m.unpacks
	if t.cache == nil { // the transaction has ended
		return
	}
	journal := t.cache.undo
	for i := len(journal) - 1; i >= m.writes; i-- {
		step := journal[i]
		if step.readAgain {
			if err := step.record.readAgain(t.view); err != nil {
				t.abort(err)
				return
			}
			step.oldValue = step.record.committed
		}
		t.bytes += len(step.oldValue) - len(step.record.value)
		t.cache.change(step.record, step.oldValue, step.oldDecodedJob)
		step.record.evict = step.oldEvict
	}
	clear(journal[m.writes:])
	t.cache.undo = journal[:m.writes]
}

// Keep makes all writes up to now final within the transaction. Earlier marks become invalid.
func (t *Tx) Keep() {
	if t.cache != nil {
		t.cache.clearUndo()
	}
}

// clearUndo forgets the previous values of all writes, so that they cannot be undone.
func (tc *txCache) clearUndo() {
	clear(tc.undo)
	tc.undo = tc.undo[:0]
}

// appliedFields has the fields of an Applied, which cannot be copied itself.
type appliedFields struct {
	index, term, digest, sequence, records uint64
	events, eventRecords                   uint64
	logTime                                int64
	level, eventsCheck                     uint32
}

// fieldsOf saves the fields of an Applied for Undo. A protobuf message must not be copied as a whole.
func fieldsOf(a *Applied) appliedFields {
	return appliedFields{
		index: a.Index, term: a.Term, digest: a.Digest, sequence: a.Sequence, records: a.Records, logTime: a.LogTime, level: a.Level,
		events: a.Events, eventRecords: a.EventRecords, eventsCheck: a.EventsCheck,
	}
}

// restoreInto writes the saved fields back to a, for Undo.
func (f appliedFields) restoreInto(a *Applied) {
	a.Index = f.index
	a.Term = f.term
	a.Digest = f.digest
	a.Sequence = f.sequence
	a.Records = f.records
	a.LogTime = f.logTime
	a.Level = f.level
	a.Events = f.events
	a.EventRecords = f.eventRecords
	a.EventsCheck = f.eventsCheck
}
