package storage

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/store"
)

func TestRefutedClaims(t *testing.T) {
	stampAt := func(second int64) entryStamp { return entryStamp{appendedAt: second*1e9 + 500, checksum: 7} }
	at := func(term, index uint64) Position { return Position{Term: term, Index: index} }
	log := []stampedEntry{{at(2, 10), stampAt(10)}, {at(3, 11), stampAt(11)}, {at(5, 20), stampAt(20)}, {at(6, 21), stampAt(21)}}
	rng := testseed.Rand(t)
	for name, c := range map[string]struct {
		fileEnd
		want bool
	}{
		"at an entry":                  {fileEnd{Position: at(3, 11)}, false},
		"with a higher term":           {fileEnd{Position: at(4, 11)}, true},
		"with another stamp":           {fileEnd{Position: at(3, 11), stamp: stampAt(12)}, true},
		"after the clock was set back": {fileEnd{Position: at(3, 11), stamp: stampAt(11), takenAt: time.Unix(5, 0)}, false},
		"taken before its entry":       {fileEnd{Position: at(3, 11), takenAt: time.Unix(10, 0)}, true},
		"taken in its millisecond":     {fileEnd{Position: at(3, 11), takenAt: time.Unix(11, 0)}, false},
		"before the log":               {fileEnd{Position: at(2, 9), stamp: stampAt(9), takenAt: time.Unix(9, 0)}, false},
		"before it with a higher term": {fileEnd{Position: at(3, 9)}, true},
		"in a gap":                     {fileEnd{Position: at(4, 15)}, false},
		"there with a lower term":      {fileEnd{Position: at(2, 15)}, true},
		"there with a higher term":     {fileEnd{Position: at(6, 15)}, true},
		"after the log":                {fileEnd{Position: at(7, 30)}, false},
	} {
		for _, i := range rng.Perm(len(log)) {
			c.note(log[i])
		}
		if c.isRefuted() != c.want {
			t.Errorf("%s: refuted is not %t", name, c.want)
		}
	}
}

func TestFilesAfterLog(t *testing.T) {
	const index = 20
	strays := []string{"state/gen-000001/000009.sst"}
	for name, c := range map[string]struct {
		change          func(*logEnd)
		snapshot, state verdict
	}{
		"put back":                    {func(*logEnd) {}, stray, stray},
		"at the end":                  {func(e *logEnd) { e.last, e.watermark = index, index }, belongs, belongs},
		"empty log":                   {func(e *logEnd) { e.last, e.watermark = 0, 0 }, belongs, belongs},
		"lost end":                    {func(e *logEnd) { e.watermark = index }, belongs, belongs},
		"one log of Badger":           {func(e *logEnd) { e.state.Logs = 1 }, stray, belongs},
		"lost end that the state has": {func(e *logEnd) { e.state = store.Survey{Flushed: index, Strays: strays} }, belongs, belongs},
		"beyond a lost end":           {func(e *logEnd) { e.watermark++ }, cannotTell, stray},
		"earlier watermark":           {func(e *logEnd) { e.watermark-- }, cannotTell, stray},
		"damaged meta page":           {func(e *logEnd) { e.hasMetas = false }, cannotTell, belongs},
		"stray watermark":             {func(e *logEnd) { e.watermark, e.state.Strays = index, strays }, stray, belongs},
		"sound copy":                  {func(e *logEnd) { e.isCopy, e.watermark = true, index }, stray, stray},
		"copy with a later state":     {func(e *logEnd) { e.isCopy, e.state.Flushed = true, index }, stray, belongs},
		"copy with a short tree":      {func(e *logEnd) { e.isCopy, e.watermark, e.mustReach = true, index, 11 }, belongs, stray},
		"torn copy":                   {func(e *logEnd) { e.isCopy, e.hasTree, e.watermark = true, false, index }, belongs, stray},
		"beyond a torn copy":          {func(e *logEnd) { e.isCopy, e.hasTree = true, false }, stray, stray},
	} {
		e := logEnd{last: 10, watermark: 10, state: store.Survey{Flushed: 10, Logs: 2}, hasTree: true, hasMetas: true}
		c.change(&e)
		file := &fileEnd{Position: Position{Term: 1, Index: index}}
		if snapshot, state := e.judgeSnapshot(file), e.judgeState(file); snapshot != c.snapshot || state != c.state {
			t.Errorf("%s: snapshot %d, state %d", name, snapshot, state)
		}
		if e.hasStrayWatermark() != (name == "stray watermark") {
			t.Errorf("%s: stray watermark: %t", name, e.hasStrayWatermark())
		}
	}
}

// FuzzStamp: a stamp reads back, unless it is cut or one of its bytes has changed.
func FuzzStamp(f *testing.F) {
	f.Add(int64(1), uint32(2), uint(3))
	f.Fuzz(func(t *testing.T, appendedAt int64, checksum uint32, at uint) {
		want := entryStamp{appendedAt, checksum}
		b := want.encode()
		if got := parseStamp(b); got != want {
			t.Fatalf("%x gives %v", b, got)
		}
		b[at%stampSize] ^= 1
		if none := (entryStamp{}); parseStamp(b) != none || parseStamp(b[:at%stampSize]) != none {
			t.Fatalf("%x is accepted", b)
		}
	})
}
