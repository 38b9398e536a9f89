package jobfile

import (
	"reflect"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/schedule"
)

// maxMemory is how much memory reading a file may take by the estimate of memoryUse. The size of the
// file does not bound that: a job of 12 bytes takes about 1,000.
const maxMemory = 850 << 20

// Estimates of what the parts of a job take, in bytes. They follow what was measured.
const (
	indexBytes     = 60    // the entry for a job's ID
	mapBytes       = 350   // a map with up to eight entries
	entryBytes     = 80    // each entry of a map or a list
	scheduleBytes  = 300   // a schedule, without its rules and its text
	valueGarbage   = 30    // the name and the path of a value
	compileGarbage = 5_000 // for each rule of a schedule
)

var (
	jobBytes     = int(reflect.TypeFor[chronos.Job]().Size()) + indexBytes
	webhookBytes = int(reflect.TypeFor[chronos.Webhook]().Size())
	ruleBytes    = int(reflect.TypeFor[schedule.Spec]().Size()) + 100
)

// memoryUse estimates the memory that reading a file takes.
type memoryUse struct{ kept, garbage int64 }

// keep notes bytes that stay in use until the file is read.
func (m *memoryUse) keep(bytes int) { m.kept += int64(bytes) }

// discard notes bytes that are in use for a moment.
func (m *memoryUse) discard(bytes int) { m.garbage += int64(bytes) }

// check returns an error for the position of v if the estimate is above the limit. By default, Go
// collects garbage when there is as much of it as of memory in use.
func (m *memoryUse) check(v Value) error {
	if m.kept+min(m.kept, m.garbage) <= maxMemory {
		return nil
	}
	return fileError(v.Line, v.Column, "has more jobs than can be read with 1 GB of memory; split the file, and give each part an owner of its own")
}
