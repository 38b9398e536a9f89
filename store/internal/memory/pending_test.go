package memory

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/record"
	"github.com/chronos-go/chronos/store/internal/valuefile"
)

// TestPendingKeepsLayersFew: reads have few layers to look through, also after many commits that
// change little or nothing.
func TestPendingKeepsLayersFew(t *testing.T) {
	p := NewPending(nil, func(*Tables) (*record.Applied, error) { return &record.Applied{}, nil })
	for n := range uint64(2_000) {
		var changes []Change
		if n%100 == 0 {
			changes = []Change{{Key: fmt.Append(nil, "jobs/", n), Value: []byte("x")}}
		}
		p.Add(NewLayer(changes, &record.Applied{Index: n}))
		if len(p.awaitingFlush) > 16 {
			t.Fatalf("%d layers after %d commits", len(p.awaitingFlush), n+1)
		}
	}
	layers, all := p.TakeForFlush()
	if l := Merge(layers); !all || len(l.Changes) != 20 || l.Applied.Index != 1_999 {
		t.Errorf("%d changes up to index %d", len(l.Changes), l.Applied.Index)
	}
}

// TestPendingCopiesFewTimes: a change is copied once each time that the number of commits grows by
// mergeWidth, and the layers stay few.
func TestPendingCopiesFewTimes(t *testing.T) {
	p := NewPending(nil, func(*Tables) (*record.Applied, error) { return &record.Applied{}, nil })
	const commits = mergeWidth * mergeWidth * mergeWidth * mergeWidth
	copied, layers := 0, 0
	for n := range commits {
		p.addLayer(NewLayer([]Change{{Key: fmt.Appendf(nil, "jobs/%06d", n), Value: []byte("x")}}, &record.Applied{}))
		for p.mergeNewest() {
			copied += len(p.awaitingFlush[len(p.awaitingFlush)-1].Changes)
		}
		layers = max(layers, len(p.awaitingFlush))
	}
	if copied != 4*commits || layers > 4*(mergeWidth-1) {
		t.Errorf("%d commits: copied %d changes, in up to %d layers", commits, copied, layers)
	}
}

// BenchmarkAdd adds commits that create records, until a flush is due.
func BenchmarkAdd(b *testing.B) {
	const each = 512
	var commits []*Layer
	for n := range FlushChanges / each {
		changes := make([]Change, each)
		for i := range changes { // of 32 jobs, as executions are
			changes[i] = Change{Key: fmt.Appendf(nil, "executions/job-%05d\x00%013d-s1", i/16, n*16+i%16), Value: make([]byte, 100)}
		}
		commits = append(commits, NewLayer(changes, &record.Applied{}))
	}
	b.ReportAllocs()
	for b.Loop() {
		p := NewPending(nil, nil)
		for _, l := range commits {
			p.Add(l)
		}
		layers, _ := p.TakeForFlush()
		Merge(layers)
	}
}

// TestLastJob: a job behind the last one in the tables is found absent without a lookup, and every
// other job is looked up.
func TestLastJob(t *testing.T) {
	db, err := badger.Open(badger.DefaultOptions("").WithInMemory(true).WithLogger(nil))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	p := NewPending(func() *Tables { return OpenTables(db, &valuefile.Set{}) }, func(*Tables) (*record.Applied, error) { return &record.Applied{}, nil })
	write := func(keys ...string) {
		t.Helper()
		err := db.Update(func(txn *badger.Txn) (err error) {
			for _, key := range keys {
				value, wrong := codec.Seal([]byte(key), &record.Job{Version: 1})
				err = errors.Join(err, wrong, txn.Set([]byte(key), value))
			}
			return err
		})
		if err = errors.Join(err, p.FinishFlush(nil)); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct{ write, last string }{{"due/z", ""}, {"jobs/b", "jobs/b"}, {"keys/a", "jobs/b"}, {"jobs/m", "jobs/m"}} {
		write(step.write)
		v, err := p.View()
		if err != nil {
			t.Fatal(err)
		}
		for n := range 3 * lookupsBeforeSearch {
			key := []string{"jobs/a", "jobs/b", "jobs/m", "jobs/z"}[n%4]
			value, err := v.Get([]byte(key))
			want := key == "jobs/b" && step.last != "" || key == "jobs/m" && step.last == "jobs/m"
			if err != nil || (value != nil) != want {
				t.Fatalf("after %s: %s is read as %q, %v", step.write, key, value, err)
			}
		}
		if l := &v.badgerState.lastJob; !l.known || string(l.key) != step.last {
			t.Errorf("after %s: the last job is %q (known: %v), not %q", step.write, l.key, l.known, step.last)
		}
		v.Release()
	}
	p.Close()
}

// During a flush, views read the merged layer alone. So a deferred record that a later commit has deleted stays deleted.
func TestViewsUseMerged(t *testing.T) {
	p := NewPending(nil, nil)
	p.badgerState = &badgerState{users: 1}
	p.deferred = NewLayer([]Change{{Key: []byte("a"), Value: []byte("x")}}, &record.Applied{})
	p.Add(NewLayer([]Change{{Key: []byte("a"), Existed: true}}, &record.Applied{}))
	p.Add(NewLayer([]Change{{Key: []byte("b"), Value: []byte("x")}}, &record.Applied{}))
	layers, _ := p.TakeForFlush()
	merged := Merge(layers)
	p.UseMerged(merged)
	if v, err := p.View(); err != nil || len(v.layers) != 1 || v.layers[0] != merged {
		t.Errorf("the view is %+v, %v", v, err)
	}
}

func TestBusyQueueIsFlushedLikeCrowd(t *testing.T) {
	const many = FlushItemBytes/itemRecordBytes + 1
	for name, c := range map[string]struct {
		keepsQueues      bool
		written, deleted int
		isDue            bool
	}{
		"steady":               {true, many, many, false},
		"steady, little room":  {false, many / 2, many/2 + 1, true},
		"growing":              {true, 2 * many, many, true},
		"growing slowly":       {true, 2*many - 1, many, false},
		"shrinking":            {true, 0, many, true},
		"shrinking, less room": {false, 0, many, true},
	} {
		p := NewPending(nil, nil)
		p.KeepsQueues = c.keepsQueues
		var written, deleted []Change
		for i := range c.deleted {
			deleted = append(deleted, Change{Key: fmt.Appendf(nil, "payloads/a%06d", i), Existed: true})
		}
		for i := range c.written {
			written = append(written, Change{Key: fmt.Appendf(nil, "payloads/b%06d", i), Value: []byte("small")})
		}
		p.Add(NewLayer(deleted, &record.Applied{}))
		p.Add(NewLayer(written, &record.Applied{}))
		if p.IsDue() != c.isDue {
			t.Errorf("%s: a flush is due: %v", name, p.IsDue())
		}
	}
}

func TestBacklogIsFlushedSoonerThanCrowd(t *testing.T) {
	for kinds, want := range map[string]bool{
		"keys/": true, "later/": true, "members/": true, "payloads/": true, "groupschedules/ waiting/": true,
		"locks/": false, "schedule/ waiting/": false, "groupschedules/": false,
	} {
		var changes []Change
		for kind := range strings.FieldsSeq(kinds) {
			for i := range FlushItemBytes/itemRecordBytes + 1 {
				changes = append(changes, Change{Key: fmt.Appendf(nil, "%s%06d", kind, i), Value: []byte("small")})
			}
		}
		p := NewPending(nil, nil)
		p.Add(NewLayer(changes, &record.Applied{}))
		if p.IsDue() != want || p.CommitMustWait() {
			t.Errorf("%s: due %v, must wait %v", kinds, p.IsDue(), p.CommitMustWait())
		}
	}
}
