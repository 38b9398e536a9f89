package apijson

import (
	"time"

	"github.com/chronos-go/chronos"
)

// Event is the data of an event of the stream.
type Event struct {
	Kind      chronos.EventKind `json:"kind" doc:"what happened; the name of the event, too"`
	At        time.Time         `json:"at" doc:"when it was committed; of job.overdue: when the job had to have succeeded"`
	Job       string            `json:"job" doc:"to which job"`
	Version   uint64            `json:"version,omitempty" doc:"of the job, for job events"`
	Execution *Execution        `json:"execution,omitempty" doc:"for execution events; without output"`
}

// Reset is the data of a reset event: there were events that this stream does
// not have, so the reader reads anew what it shows.
type Reset struct {
	Reason  string `json:"reason" doc:"reconnected: events after Last-Event-ID are not known any more; dropped: the reader was too slow"`
	Dropped int    `json:"dropped,omitempty" doc:"how many events are missing, if that is known"`
}

// Beat is the data of a beat event, which says nothing but that the stream is
// alive.
type Beat struct {
	Now time.Time `json:"now" doc:"the clock of the node that answers"`
}
