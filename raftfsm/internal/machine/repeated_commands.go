package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// answersKept bounds how many answers are kept. A retry comes within the seconds of a leader
// change. The queues of the proposers hold far fewer commands than this.
const answersKept = 16_384

// answers keeps the answers to recent commands. A caller that did not get its answer proposes
// the command again. It then gets the first answer, and the command is not applied twice.
type answers struct {
	byID  map[[16]byte][]byte
	order []answered // oldest first
	count int
}

type answered struct {
	index uint64
	ids   [][16]byte
}

func newAnswers() answers { return answers{byID: map[[16]byte][]byte{}} }

// add remembers the answers to the commands of the log entry at index.
func (a *answers) add(index uint64, rec *store.Answers) {
	e := answered{index: index}
	for _, one := range rec.Answers {
		id := [16]byte(one.Command)
		a.byID[id] = one.Result
		e.ids = append(e.ids, id)
	}
	a.order = append(a.order, e)
	a.count += len(e.ids)
}

// evict forgets the oldest answers until at most answersKept are left, but never those of the last
// entry. It returns the log indexes of the entries whose answers it forgot.
func (a *answers) evict() []uint64 {
	var gone []uint64
	for a.count > answersKept && len(a.order) > 1 {
		old := a.order[0]
		a.order = a.order[1:]
		for _, id := range old.ids {
			delete(a.byID, id)
		}
		a.count -= len(old.ids)
		gone = append(gone, old.index)
	}
	return gone
}

// firstAnswer returns the answer that a command got when it was carried out before, nil if it is
// new. A client that got no answer sends the same command again, and it must not take effect twice.
func (e *entry) firstAnswer(c *command.Command) (*command.Result, error) {
	if len(c.Id) != 16 { // a command without an ID is safe to repeat
		return nil, nil
	}
	id := [16]byte(c.Id)
	for _, one := range e.answered { // a retry packed into the same entry
		if [16]byte(one.Command) == id {
			return command.DecodeResult(one.Result)
		}
	}
	raw, ok := e.m.answers.byID[id]
	if !ok {
		return nil, nil
	}
	return command.DecodeResult(raw)
}

// keepAnswer keeps the answer to a command, so that a retry gets it without taking effect again.
func (e *entry) keepAnswer(c *command.Command, res *command.Result) error {
	if len(c.Id) != 16 { // it has no ID, by which to recognize a retry
		return nil
	}
	raw, err := command.EncodeResult(res)
	if err != nil {
		return err
	}
	e.answered = append(e.answered, &store.Answer{Command: c.Id, Result: raw})
	return nil
}

// saveAnswers stores the answers to the entry's commands as one record, for firstAnswer, and
// removes the oldest such records.
func (e *entry) saveAnswers() error {
	if len(e.answered) == 0 {
		return nil
	}
	rec := &store.Answers{Answers: e.answered}
	err := e.tx.PutResults(e.index, rec)
	if recordTooBig(err) { // a retry then gets its answer without the text, which may be long
		if err = cutTexts(rec); err == nil {
			err = e.tx.PutResults(e.index, rec)
		}
	}
	if err != nil {
		return err
	}
	e.m.answers.add(e.index, rec)
	for _, index := range e.m.answers.evict() {
		if err := e.tx.DeleteResults(index); err != nil {
			return err
		}
	}
	return nil
}

// cutTexts removes the texts from answers, so that their record becomes small enough to store.
func cutTexts(rec *store.Answers) error {
	for _, one := range rec.Answers {
		res, err := command.DecodeResult(one.Result)
		if err != nil {
			return err
		}
		res.Text = ""
		if one.Result, err = command.EncodeResult(res); err != nil {
			return err
		}
	}
	return nil
}
