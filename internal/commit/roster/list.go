// Package roster tells which nodes of a cluster have which jobs in their code.
//
// A node that calls Func or Define publishes a roster: its jobs, each with a checksum of its definition. From the
// rosters of all nodes, each can tell whether a job is still needed, and whose definition applies.
//
// A roster is the holder's text of a named lock. So it needs no feature level, it counts as long as the session of
// its node, and it stays afterwards, for the others to see what has gone.
package roster

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// An Entry is one job of a roster. Its size is fixed, so that the longest roster fits into one log entry.
type Entry struct{ job, definition uint64 }

// NewEntry returns the entry of a job. def is nil for a call with a mistake: that keeps the job, and leaves its
// definition to other nodes.
func NewEntry(job string, def *store.Definition) Entry {
	entry := Entry{job: checksum([]byte(job))}
	if def.GetQueueLateRuns() { // it depends on the feature level, and the same code must give the same entry
		def = proto.CloneOf(def)
		def.QueueLateRuns = false
	}
	if def != nil {
		encoded, _ := def.MarshalVT() // it has no error to return
		entry.definition = checksum(encoded)
	}
	return entry
}

func checksum(data []byte) uint64 {
	sum := sha256.Sum256(data)
	return binary.BigEndian.Uint64(sum[:])
}

func byJob(a, b Entry) int { return cmp.Compare(a.job, b.job) }

// A List is what a node publishes.
type List struct {
	// Since orders the calls of Run in the cluster. It is 0 for a node that only triggers.
	Since   uint64
	Entries []Entry
}

const (
	listMark   = "jobs:"
	entryBytes = 16
)

// String returns the stored form.
func (l List) String() string {
	var entries []byte
	for _, e := range slices.SortedFunc(slices.Values(l.Entries), byJob) {
		entries = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(entries, e.job), e.definition)
	}
	return fmt.Sprintf("%s%d:%s", listMark, l.Since, base64.RawStdEncoding.EncodeToString(entries))
}

// parseList reads the stored form. Its entries are sorted. It reports false for any other text.
func parseList(text string) (l List, ok bool) {
	text, marked := strings.CutPrefix(text, listMark)
	since, encoded, _ := strings.Cut(text, ":")
	entries, err := base64.RawStdEncoding.DecodeString(encoded)
	if !marked || err != nil || len(entries)%entryBytes != 0 {
		return List{}, false
	}
	if l.Since, err = strconv.ParseUint(since, 10, 64); err != nil {
		return List{}, false
	}
	for e := range slices.Chunk(entries, entryBytes) {
		l.Entries = append(l.Entries, Entry{binary.BigEndian.Uint64(e), binary.BigEndian.Uint64(e[entryBytes/2:])})
	}
	return l, true
}

// find returns the entry that a parsed list has for the job of e.
func (l List) find(e Entry) (Entry, bool) {
	i, found := slices.BinarySearchFunc(l.Entries, e, byJob)
	if !found {
		return Entry{}, false
	}
	return l.Entries[i], true
}
