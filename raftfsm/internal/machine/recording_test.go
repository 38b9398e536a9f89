package machine

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A recording is a log with what a release has made of each entry. Its file is compressed with gzip, and has for
// each entry: its length, the two sums of its digest (each four bytes, big-endian), and the entry.
type recording []recordedEntry

type recordedEntry struct {
	data []byte
	digest
}

// digest sums up what an entry has led to. The recordings freeze how it is computed.
type digest struct {
	state   uint32 // all stored bytes
	outcome uint32 // what callers and nodes are told
}

// digestOf returns the digest of an entry. It leaves out the texts of results and the hints for this node's planner,
// in which releases may differ. payloads are those of eff.Assigned.
func digestOf(a *store.Applied, results []*command.Result, eff *command.Effects, payloads [][]byte) digest {
	state := fmt.Appendln(nil, a.Digest, a.Records, a.Sequence, a.LogTime, a.Level, a.Events, a.EventsCheck, a.EventRecords)
	told := fmt.Appendln(nil, eff.More)
	for _, r := range results {
		told = fmt.Appendln(told, int32(r.Code), r.Version, r.Changed, r.Execution, int32(r.Status), r.Count, r.Cursor, r.Token)
	}
	for i, one := range eff.Assigned {
		told = fmt.Appendln(told, one.Job, one.Exec, one.Record.Version, string(payloads[i]))
	}
	for kind, list := range [][]command.Holding{eff.Recalled, eff.Canceled, eff.Revoked} {
		for _, h := range list {
			told = fmt.Appendln(told, kind, h.Job, h.Exec, h.Node, h.Incarnation, h.Token, int32(h.Reason))
		}
	}
	return digest{crc32.ChecksumIEEE(state), crc32.ChecksumIEEE(told)}
}

// digester applies the entries of a log one by one.
type digester struct {
	*applier
	eff *command.Effects
}

func newDigester(t testing.TB) *digester {
	d := &digester{}
	d.applier = newApplier(t, memoryStore(t), func(eff *command.Effects) { d.eff = eff })
	return d
}

// next applies the next entry.
func (d *digester) next(data []byte) (sums digest, err error) {
	err = d.st.View(func(before *store.Reader) error {
		results, err := d.apply(logEntry{d.st.Applied().GetIndex() + 1, data})
		if err != nil {
			return err
		}
		return d.st.View(func(after *store.Reader) error {
			var payloads [][]byte
			for _, a := range d.eff.Assigned {
				payload := assignedPayload(a, before, after, data)
				if a.Payload != nil && !bytes.Equal(a.Payload, payload) {
					return fmt.Errorf("%s:%s is assigned with the payload %q, and has %q", a.Job, a.Exec, a.Payload, payload)
				}
				payloads = append(payloads, payload)
			}
			sums = digestOf(d.st.Applied(), results[0], d.eff, payloads)
			return nil
		})
	})
	return sums, err
}

// assignedPayload returns the payload that a node reads for an attempt. If the entry has also ended the attempt, the
// payload may be only in the state before it, or in its commands. A read that fails shows as a wrong digest.
func assignedPayload(a command.Assignment, before, after *store.Reader, entry []byte) []byte {
	if !a.Execution.HasPayload {
		return a.Record.Definition.Payload
	}
	p, _ := after.Payload(a.Job, a.Exec)
	if x, _ := after.Execution(a.Job, a.Exec); p != nil || isCurrentAttempt(x, a.Execution.Token) {
		return p.GetData()
	}
	batch, _ := command.Decode(entry)
	for _, c := range batch.Commands {
		if t := c.GetTrigger(); t.GetJob() == a.Job && strings.HasPrefix(a.Exec, t.Execution) {
			return t.Payload
		}
	}
	p, _ = before.Payload(a.Job, a.Exec)
	return p.GetData()
}

// writeRecording stores a log with what this release makes of it.
func writeRecording(t testing.TB, path string, log []logEntry) {
	t.Helper()
	var file bytes.Buffer
	packed, _ := gzip.NewWriterLevel(&file, gzip.BestCompression)
	d := newDigester(t)
	for _, l := range log {
		sums, err := d.next(l.Data)
		if err != nil {
			t.Fatal(err)
		}
		_ = binary.Write(packed, binary.BigEndian, [3]uint32{uint32(len(l.Data)), sums.state, sums.outcome})
		_, _ = packed.Write(l.Data)
	}
	_ = packed.Close() // a buffer takes all
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}

func readRecording(t testing.TB, path string) (r recording) {
	t.Helper()
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	packed, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	rest, err := io.ReadAll(packed)
	if err != nil {
		t.Fatal(err)
	}
	for number := binary.BigEndian.Uint32; len(rest) > 0; {
		end := 12 + number(rest)
		r, rest = append(r, recordedEntry{rest[12:end], digest{number(rest[4:]), number(rest[8:])}}), rest[end:]
	}
	return r
}

// replayOn applies the recording to d, and returns an error for the first entry whose digest differs from the
// recorded digest.
func (r recording) replayOn(d *digester) error {
	for i, want := range r {
		got, err := d.next(want.data)
		if err == nil && got == want.digest {
			continue
		}
		batch, _ := command.Decode(want.data)
		return fmt.Errorf("entry %d at feature level %d: the same state: %t, the same results and effects: %t, error: %v\n%.2000v",
			i+1, max(d.st.Applied().GetLevel(), level1), got.state == want.state, got.outcome == want.outcome, err, batch)
	}
	return nil
}
