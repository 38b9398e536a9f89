package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/store"
)

// dumps is what the nodes say at the end, by name.
type dumps struct {
	at     int64
	nodes  []string
	byNode map[string]map[string]*jobDump
}

// jobDump is one job, with what it was and what it ran.
type jobDump struct {
	exists   bool
	job      chronos.Job
	versions []chronos.Version
	records  []chronos.Execution // oldest first
}

// dumpAll reads all that each node says of all jobs.
func (w *world) dumpAll() *dumps {
	d := &dumps{at: now(), byNode: map[string]map[string]*jobDump{}}
	ids := w.jobs()
	for _, p := range w.upProcs() {
		if err := p.scheduler.Sync(context.Background()); err != nil {
			w.log.violation("stuck", noJob, now(), "%s cannot synchronize: %v", p, err)
			return nil
		}
		jobs := map[string]*jobDump{}
		for _, id := range ids {
			j, err := dumpJob(p.scheduler, id)
			if err != nil {
				w.log.violation("read", id, now(), "%s: %v", p, err)
				return nil
			}
			jobs[id] = j
		}
		d.nodes = append(d.nodes, p.name)
		d.byNode[p.name] = jobs
		if err := p.scheduler.Status().Err; err != nil {
			w.log.violation("stopped", noJob, now(), "%s has stopped itself: %v", p, err)
		}
		for job, trouble := range p.scheduler.Status().Trouble {
			w.log.violation("trouble", job, now(), "%s", trouble)
		}
	}
	slices.Sort(d.nodes)
	w.compareDigests()
	return d
}

// jobs lists every job that was put.
func (w *world) jobs() (out []string) {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	seen := map[string]bool{}
	for _, c := range w.log.calls {
		if c.op == "put" && !seen[c.job] {
			seen[c.job] = true
			out = append(out, c.job)
		}
	}
	slices.Sort(out)
	return out
}

// dumpJob reads all that a scheduler says of one job: its definition, versions and executions.
func dumpJob(s *chronos.Scheduler, id string) (*jobDump, error) {
	ctx, d := context.Background(), &jobDump{}
	job, err := s.Get(ctx, id)
	switch {
	case err == nil:
		d.exists, d.job = true, job
	case !errors.Is(err, chronos.ErrNotFound):
		return nil, err
	}
	for v, err := range s.Versions(ctx, id) {
		if errors.Is(err, chronos.ErrNotFound) {
			break
		}
		if err != nil {
			return nil, err
		}
		d.versions = append(d.versions, v)
	}
	for x, err := range s.Executions(ctx, chronos.Query{Job: id}) {
		if err != nil {
			return nil, err
		}
		d.records = append(d.records, x)
	}
	slices.Reverse(d.records)
	return d, nil
}

// compareDigests checks that the states of all nodes are equal, byte by byte. It computes their
// digests from copies of their files, when all have applied the same log entry.
func (w *world) compareDigests() {
	type state struct {
		index, digest, records uint64
	}
	states := map[string]state{}
	for range 50 { // somebody may still have to hear of the newest entry
		clear(states)
		w.whenAllBlocked(func() {
			for _, p := range w.upProcs() {
				st, err := computeDigest(w.newDir("digest"), p.dir)
				if err != nil {
					w.log.violation("digest", noJob, now(), "%s: %v", p, err)
				}
				states[p.name] = state{st.GetIndex(), st.GetDigest(), st.GetRecords()}
			}
		})
		if same(states) {
			w.log.count("digests compared", len(states))
			return
		}
		time.Sleep(w.profile.Commit + w.profile.Heartbeat)
	}
	w.log.violation("digest", noJob, now(), "the nodes' states differ: %+v", states)
}

// same reports whether all values of a map are equal.
func same[T comparable](m map[string]T) bool {
	var first *T
	for _, v := range m {
		if first == nil {
			first = &v
		}
		if *first != v {
			return false
		}
	}
	return true
}

// computeDigest copies a node's directory to scratchDir, opens the store there, and verifies its
// checksum (digest). It returns that checksum with the index of the last applied log entry.
func computeDigest(scratchDir, dir string) (*store.Applied, error) {
	if err := copyTree(dir, scratchDir); err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratchDir)
	// The copy needs no protection from a full disk.
	guard, err := store.NewGuard(scratchDir, store.GuardOptions{Reserve: noReserveFile, Free: func(string) (uint64, uint64, error) { return ampleSpace, ampleSpace, nil }})
	if err != nil {
		return nil, err
	}
	st, err := store.Open(store.Options{Dir: scratchDir, Guard: guard, NoCompaction: true, NoSync: true})
	if err != nil {
		return nil, fmt.Errorf("its state does not open: %w", err)
	}
	applied := st.Applied()
	return applied, errors.Join(st.Verify(context.Background()), st.Close())
}
