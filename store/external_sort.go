package store

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/codec"
)

const (
	// sortMemory is how many bytes of entries an externalSort collects before it writes them as a sorted run.
	sortMemory = 4 << 20
	// framesPerRun is roughly the number of frames in a run. The merge keeps one frame of each run in memory.
	framesPerRun = 256
)

// externalSort sorts more entries than fit into memory. It writes them in sorted runs to a file in the
// directory of a store, and then merges the runs. If the store is in memory, it writes no file. Call close
// after use.
type externalSort struct {
	s       *Store
	runSize int

	unsorted entryList
	file     *os.File // nil before the first run
	frames   *codec.FrameWriter
	runs     []*sortedRun
}

// sortedRun reads a run, frame by frame.
type sortedRun struct {
	frames *codec.FrameReader
	left   int      // how many frames are unread
	all    [][]byte // the entries of a frame
	rest   [][]byte // the entries of that frame that are not merged yet
}

// add adds a copy of an entry.
func (e *externalSort) add(entry []byte) error {
	l := &e.unsorted
	start := len(e.unsorted.text)
	l.text = append(l.text, entry...)
	l.entries = append(l.entries, l.text[start:])
	if len(l.text) < e.runSize || e.s.opts.InMemory {
		return nil
	}
	if err := e.s.checkRoomForDraft(); err != nil {
		return err
	}
	return e.s.guard.Explain(e.writeRun())
}

// writeRun moves the unsorted entries to a new run.
func (e *externalSort) writeRun() (err error) {
	defer e.unsorted.reset()
	if e.file == nil {
		if e.file, err = os.CreateTemp(e.s.opts.Dir, "sort"); err != nil {
			return err
		}
		e.frames = codec.NewFrameWriter(e.file)
	}
	slices.SortFunc(e.unsorted.entries, bytes.Compare)
	run := &sortedRun{}
	start := e.frames.Size()
	var content []byte
	for i, entry := range e.unsorted.entries {
		content = codec.AppendBytes(content, entry)
		isLast := i == len(e.unsorted.entries)-1
		if len(content) < e.runSize/framesPerRun && !isLast {
			continue
		}
		if err := e.frames.WriteFrame(codec.FrameData, content); err != nil {
			return err
		}
		content = content[:0]
		run.left++
	}
	run.frames = codec.NewFrameReader(io.NewSectionReader(e.file, start, e.frames.Size()-start))
	e.runs = append(e.runs, run)
	return nil
}

// each calls fn with all entries in ascending order. An entry is valid within fn only. Call each at most once.
func (e *externalSort) each(fn func(entry []byte) error) error {
	slices.SortFunc(e.unsorted.entries, bytes.Compare)
	var queue runQueue
	for _, run := range append(e.runs, &sortedRun{rest: e.unsorted.entries}) {
		if err := queue.insert(run); err != nil {
			return err
		}
	}
	for len(queue) > 0 {
		run := queue[len(queue)-1]
		if err := fn(run.rest[0]); err != nil {
			return err
		}
		queue = queue[:len(queue)-1]
		run.rest = run.rest[1:]
		if err := queue.insert(run); err != nil {
			return err
		}
	}
	return nil
}

// close removes the file.
func (e *externalSort) close() error {
	if e.file == nil {
		return nil
	}
	return errors.Join(e.file.Close(), disk.Remove(e.file.Name()))
}

// runQueue has runs in descending order of their next entries.
type runQueue []*sortedRun

// insert adds a run, unless it has ended.
func (q *runQueue) insert(run *sortedRun) error {
	if err := run.fill(); err != nil || len(run.rest) == 0 {
		return err
	}
	at, _ := slices.BinarySearchFunc(*q, run.rest[0], func(other *sortedRun, entry []byte) int { return bytes.Compare(entry, other.rest[0]) })
	*q = slices.Insert(*q, at, run)
	return nil
}

// fill reads the run's next frame, if the current frame is used up and is not the last.
func (run *sortedRun) fill() error {
	if len(run.rest) > 0 || run.left == 0 {
		return nil
	}
	_, content, err := run.frames.Next()
	run.all = run.all[:0]
	for {
		entry, rest, ok := codec.CutBytes(content)
		if !ok {
			break
		}
		run.all = append(run.all, entry)
		content = rest
	}
	run.left--
	run.rest = run.all
	return err
}
