package disk

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// holder describes the process that has a lock, as its lock file does. It is for people: only the
// operating system knows who has the lock.
type holder struct {
	pid     int // not unique: the first process of every container has number 1
	host    string
	since   time.Time
	process string // random, and different for each process
}

// thisProcess returns a text that no other process has.
var thisProcess = sync.OnceValue(rand.Text)

func thisHolder() holder {
	host, _ := os.Hostname()
	return holder{pid: os.Getpid(), host: host, since: time.Now().UTC().Truncate(time.Second), process: thisProcess()}
}

// encode returns a line for each field: its name, a space, and its value.
func (h holder) encode() []byte {
	return fmt.Appendf(nil, "pid %d\nhost %s\nsince %s\nprocess %s\n",
		h.pid, strings.Join(strings.Fields(h.host), ""), h.since.Format(time.RFC3339), h.process)
}

// parseHolder reads which process has locked a directory, as encode has written it into the lock
// file. Formats 1 and 2 have only the number of the process. Fields that cannot be read stay empty.
func parseHolder(text []byte) (h holder) {
	if pid, err := strconv.Atoi(string(bytes.TrimSpace(text))); err == nil {
		return holder{pid: pid}
	}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch name {
		case "pid":
			h.pid, _ = strconv.Atoi(value)
		case "host":
			h.host = value
		case "since":
			h.since, _ = time.Parse(time.RFC3339, value)
		case "process":
			h.process = value
		}
	}
	return h
}

func readHolder(path string) holder {
	text, _ := os.ReadFile(path)
	return parseHolder(text)
}

// String describes the process that has locked a directory, for log and error messages.
func (h holder) String() string {
	var s string
	switch {
	case h.process == thisProcess():
		s = "this process"
	case h.pid <= 0:
		return "another process"
	default:
		s = fmt.Sprintf("process %d", h.pid)
		if h.host != "" {
			s += fmt.Sprintf(" on host %q", h.host)
		}
	}
	if !h.since.IsZero() {
		s += " since " + h.since.Format(time.RFC3339)
	}
	return s
}
