package duties

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// When a node defines a job that was retired, the job has missed due times for one of two reasons. If the node was
// down, the job's misfire policy applies to them. If the program did not have the job for a while, they are skipped. To
// tell the two apart, the node remembers across restarts which jobs its code defines. A life is the time from one start
// of the node to its stop.

// Defined has the scheduled jobs that a node had in its code in its last life that reached Run, which may be the
// present one.
type Defined struct {
	Early []jobKey `json:",omitempty"` // defined before Run
	Late  []jobKey `json:",omitempty"` // defined while it ran
}

// A jobKey is a checksum of a job's ID. It has 48 bits, so that about 200 fit into the first block of the file.
type jobKey uint64

func keyOf(job string) jobKey {
	sum := sha256.Sum256([]byte(job))
	return jobKey(binary.BigEndian.Uint64(sum[:]) >> 16)
}

func keysOf(jobs []string) (keys []jobKey) {
	for _, job := range jobs {
		keys = append(keys, keyOf(job))
	}
	slices.Sort(keys)
	return keys
}

func has(sorted []jobKey, key jobKey) bool {
	_, found := slices.BinarySearch(sorted, key)
	return found
}

func intersect(keys, sorted []jobKey) []jobKey {
	return slices.DeleteFunc(slices.Clone(keys), func(key jobKey) bool { return !has(sorted, key) })
}

func union(a, b []jobKey) []jobKey {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// HadJob reports whether this node has had a job in its code since its last life that reached Run.
func (b *Notebook) HadJob(job string) bool {
	key := keyOf(job)
	b.mu.Lock()
	defer b.mu.Unlock()
	return has(b.notes.Defined.Early, key) || has(b.notes.Defined.Late, key) || has(b.mayComeLate, key)
}

// BeginRun takes the jobs that are defined when Run begins. The next life learns at once that the other early jobs have
// left the code. It keeps the late ones, because this life may end before it defines them.
func (b *Notebook) BeginRun(jobs []string) {
	defined := keysOf(jobs)
	b.Edit(func(n *Notes) {
		b.mayComeLate = n.Defined.Early
		n.Defined.Early = intersect(n.Defined.Early, defined)
	})
}

// NoteDeclared takes the jobs that Run has stored. Before that, a life that ends would make the next one take a job's
// absence from the code for an outage.
func (b *Notebook) NoteDeclared(early, late []string) {
	b.Edit(func(n *Notes) {
		n.Defined.Early = keysOf(early)
		stillAwaited := slices.DeleteFunc(n.Defined.Late, func(key jobKey) bool { return has(n.Defined.Early, key) })
		n.Defined.Late = union(stillAwaited, keysOf(late))
	})
}

// StopAwaiting takes the jobs that are defined when Run stops waiting for late calls. All others have left the code.
func (b *Notebook) StopAwaiting(jobs []string) {
	defined := keysOf(jobs)
	b.Edit(func(n *Notes) {
		b.mayComeLate = intersect(b.mayComeLate, defined)
		n.Defined.Late = intersect(n.Defined.Late, defined)
	})
}
