package store

import (
	"bytes"
	"strings"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// indexUpdate collects the records on which the query index depends and that a transaction has written since
// the last update. It keeps their values from then, so writes that were undone meanwhile lead to no change.
type indexUpdate struct {
	noted []notedRecord

	// The rest is memory that updates reuse.
	changes  [256][]setChange // by setID
	text     []byte           // their entries
	writer   setWriter
	nameKeys [][]byte
	tallies  tallies
}

type notedRecord struct {
	record *cachedRecord
	before []byte
}

// feedsQueryIndex reports whether the query index depends on the records with a prefix.
func feedsQueryIndex(prefix string) bool {
	return prefix == prefixExecutions || prefix == prefixJobs || prefix == prefixSchedule || prefix == prefixGroupSchedules || prefix == prefixIndexes
}

// note remembers the value of a record before its first change.
func (u *indexUpdate) note(c *cachedRecord) {
	if c.segment.feedsIndex && c.noted == 0 {
		u.noted = append(u.noted, notedRecord{c, c.value})
		c.noted = int32(len(u.noted))
	}
}

// before returns the value that a record had at the last update.
func (u *indexUpdate) before(c *cachedRecord) []byte {
	if c.noted == 0 {
		return c.value
	}
	return u.noted[c.noted-1].before
}

// forget forgets what was noted.
func (u *indexUpdate) forget() {
	for _, n := range u.noted {
		n.record.noted = 0
	}
	clear(u.noted)
	u.noted = u.noted[:0]
}

// UpdateQueryIndex brings the query index, and the pages of locks/ and ticks/, in step with the records that the
// transaction has written. Commit does so, too. But how pages split depends on when it happens, so the state machine
// calls it after each log entry. Earlier marks become invalid, as with Keep.
func (t *Tx) UpdateQueryIndex() error {
	if t.endErr != nil {
		return t.endErr
	}
	u := &t.cache.index
	if len(u.noted) == 0 {
		return nil
	}
	defer u.forget()
	defer t.Keep()
	progress, err := t.cachedRecord(keyQueryIndex)
	if err != nil {
		return err
	}
	pass := &indexPass{indexUpdate: u, t: t}
	if pass.was, err = decodeQueryIndex(u.before(progress)); err != nil {
		return err
	}
	if pass.is, err = decodeQueryIndex(progress.value); err != nil {
		return err
	}
	return pass.run()
}

func decodeQueryIndex(value []byte) (*QueryIndex, error) {
	if value == nil {
		return nil, nil
	}
	index := &QueryIndex{}
	return index, codec.Decode(keyQueryIndex, value[codec.EnvelopeSize:], index)
}

// indexPass is one update of the query index.
type indexPass struct {
	*indexUpdate
	t       *Tx
	was, is *QueryIndex // how much the index covered at the last update, and covers after this one
	counts  jobCounts
}

func (p *indexPass) run() (err error) {
	p.counts = countsOf(p.was)
	p.text = p.text[:0]
	p.tallies.reset()
	for _, n := range p.noted {
		switch c := n.record; c.segment.name {
		case prefixExecutions:
			err = p.execution(c.key(), n.before, c.value)
		case prefixJobs:
			p.changeKind(c, n.before)
			err = p.job(c)
		case prefixGroupSchedules:
			p.changeTick(c, packedTickOf(c.key(), n.before), packedTickOf(c.key(), c.value))
		case prefixSchedule:
			was := indexedScheduleOf(n.before)
			is := indexedScheduleOf(c.value)
			p.changeTick(c, was.packedTick, is.packedTick)
			err = p.schedule(c, was.conditions, is.conditions)
		}
		if err != nil {
			break
		}
	}
	for set := range p.changes {
		if changes := p.changes[set]; len(changes) > 0 {
			if err == nil {
				err = p.writer.change(p.t, setID(set), changes)
			}
			clear(changes)
			p.changes[set] = changes[:0]
		}
	}
	if err == nil {
		err = p.writeTallies()
	}
	if err != nil || p.is == nil || p.counts == countsOf(p.is) {
		return err
	}
	p.counts.storeIn(p.is)
	return p.t.Put(keyQueryIndex, p.is)
}

// execution follows the change of an execution's record.
func (p *indexPass) execution(key, before, after []byte) error {
	was := indexedExecutionOf(key, before)
	is := indexedExecutionOf(key, after)
	p.tallies.move(was.cell, is.cell)
	was = was.coveredBy(p.was, key)
	is = is.coveredBy(p.is, key)
	if !was.sameEntry(&is) {
		p.changeEntry(&was, key, false)
		p.changeEntry(&is, key, true)
	}
	if was.sameNames(&is) {
		return nil
	}
	return p.changeNames(key, &was, &is)
}

// changeEntry adds the entry of an execution to its set, or removes it.
func (p *indexPass) changeEntry(x *indexedExecution, key []byte, add bool) {
	if x.exists {
		start := len(p.text)
		p.text = x.appendEntry(p.text, key)
		p.changes[x.set] = append(p.changes[x.set], setChange{p.text[start:], add})
	}
}

// changeNames replaces the keys that an execution has in named/.
func (p *indexPass) changeNames(key []byte, was, is *indexedExecution) error {
	old := was.appendNameKeys(p.nameKeys[:0], key)
	p.nameKeys = is.appendNameKeys(old, key)
	for _, gone := range old {
		if err := p.t.Delete(gone); err != nil {
			return err
		}
	}
	for _, added := range p.nameKeys[len(old):] {
		if err := p.t.assumeAbsent(added); err != nil {
			return err
		}
		if err := p.t.putUncached(added, empty); err != nil {
			return err
		}
	}
	return nil
}

// schedule follows the change of a job's schedule state.
func (p *indexPass) schedule(schedule *cachedRecord, was, is jobConditions) error {
	hasNoIndex := p.was == nil && p.is == nil
	if was == is || hasNoIndex {
		return nil
	}
	id := schedule.key()[len(prefixSchedule):]
	if p.hasOnlyRun(was, is) {
		if len(prefixJobs)+len(id) <= entryMax {
			p.changeConditions(id, was, is)
		}
		return nil
	}
	job, err := p.t.cachedRecord(append(append(p.t.keyBuffer, prefixJobs...), id...))
	if err == nil && job.noted == 0 { // otherwise indexPass.job follows both records
		p.changeJob(job, was, is)
	}
	return err
}

// hasOnlyRun reports whether a job has only become active or idle, and the index covers it. Then its own record
// does not matter.
func (p *indexPass) hasOnlyRun(before, after jobConditions) bool {
	return before^after == 1<<JobActive && p.was.GetComplete() && p.is.GetComplete()
}

// job follows the change of a job's record, and of its schedule state.
func (p *indexPass) job(job *cachedRecord) error {
	if p.was == nil && p.is == nil {
		return nil
	}
	schedule, err := p.t.cachedRecord(p.t.tempJobKey(prefixSchedule, job.name[len(prefixJobs):]))
	if err != nil {
		return err
	}
	before := conditionsOfSchedule(p.before(schedule))
	after := conditionsOfSchedule(schedule.value)
	if p.hasOnlyRun(before, after) { // indexPass.schedule follows that
		before = after
	}
	p.changeJob(job, before, after)
	return nil
}

// changeJob follows the change of a job whose schedule state had and has some conditions.
func (p *indexPass) changeJob(job *cachedRecord, before, after jobConditions) {
	var was, is jobConditions
	key := job.key()
	if covers(p.was, key) {
		was = conditionsOfJob(key, p.before(job), before)
	}
	if covers(p.is, key) {
		is = conditionsOfJob(key, job.value, after)
	}
	p.changeConditions(key[len(prefixJobs):], was, is)
}

// changeConditions changes the sets and counts that a job is in.
func (p *indexPass) changeConditions(id []byte, was, is jobConditions) {
	for c := range jobExists + 1 {
		switch {
		case was.has(c) == is.has(c):
			continue
		case c == JobDeclared: // the index has no count of these
		case is.has(c):
			p.counts[c]++
		default:
			p.counts[c]--
		}
		if c != jobExists {
			p.changes[c.set()] = append(p.changes[c.set()], setChange{id, is.has(c)})
		}
	}
}

// ExtendQueryIndex lets the query index cover the next records, first executions and then jobs, up to a number
// and a size. It calls fn with each execution among them. It returns false if the index was complete.
func (t *Tx) ExtendQueryIndex(most, mostBytes int, fn func(job, exec string, x *Execution) error) (extended bool, err error) {
	index, err := t.QueryIndex()
	if err != nil || index.GetComplete() {
		return false, err
	}
	if index == nil {
		index = &QueryIndex{}
	}
	keys, err := t.keysAfter(index.UpTo, most)
	if err != nil {
		return false, err
	}
	index.Complete = len(keys) < most
	for _, key := range keys {
		if mostBytes <= 0 {
			index.Complete = false
			break
		}
		c, err := t.cachedRecord(key)
		if err != nil {
			return false, err
		}
		t.cache.index.note(c)
		index.UpTo = key
		mostBytes -= len(c.value)
		if err := ifExecution(c, fn); err != nil {
			return false, err
		}
	}
	if index.Complete {
		index.UpTo = nil
	}
	return true, t.Put(keyQueryIndex, index)
}

// keysAfter returns up to most keys of executions/ and jobs/ that come after a key.
func (t *Tx) keysAfter(last []byte, most int) (keys [][]byte, err error) {
	from := append(bytes.Clone(last), 0) // the first possible key after it
	for _, prefix := range []string{prefixExecutions, prefixJobs} {
		isPast := string(last) > prefix && !bytes.HasPrefix(last, []byte(prefix))
		if isPast || err != nil || len(keys) == most {
			continue
		}
		err = t.Scan([]byte(prefix), from, func(key []byte, _ func(Message) error) (bool, error) {
			keys = append(keys, bytes.Clone(key))
			return len(keys) < most, nil
		})
	}
	return keys, err
}

// ifExecution calls fn with a record if that is an execution.
func ifExecution(c *cachedRecord, fn func(job, exec string, x *Execution) error) error {
	id, isExecution := strings.CutPrefix(c.name, prefixExecutions)
	if !isExecution {
		return nil
	}
	x := &Execution{}
	if err := codec.Decode(c.key(), c.value[codec.EnvelopeSize:], x); err != nil {
		return err
	}
	job, exec, _ := strings.Cut(id, "\x00")
	return fn(job, exec, x)
}

// RestartQueryIndex lets the query index of a blank state cover nothing, so that it does not slow down the
// loading of a backup.
func (t *Tx) RestartQueryIndex() error {
	if index, err := t.QueryIndex(); index == nil {
		return err
	}
	return t.Delete(keyQueryIndex)
}
