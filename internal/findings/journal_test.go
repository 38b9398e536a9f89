package findings

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

// A logbook gives a journal the findings of successive looks.
type logbook struct {
	t       *testing.T
	journal journal
	node    Node
	isFlood bool
	look    *look // the last
	lines   []string
	args    []any // of the last line
}

func newLogbook(t *testing.T) *logbook {
	b := &logbook{t: t, node: Node{Name: "a", Leads: true}}
	b.journal = journal{entries: map[identity]*entry{}, say: func(level slog.Level, message string, args ...any) {
		word := map[string]string{
			"WARN chronos: needs attention": "warns", "INFO chronos: needs attention later; it is on the list": "lists",
			"INFO chronos: needs no more attention": "ends",
		}[level.String()+" "+message]
		b.lines, b.args = append(b.lines, word), args
	}}
	return b
}

// want checks the lines of a look, each as "warns", "lists" or "ends".
func (b *logbook) want(at time.Duration, wanted string, found ...*Finding) {
	b.t.Helper()
	b.lines = nil
	b.look = &look{node: b.node, now: nanos(at), found: found, hasOverflowed: b.isFlood}
	b.journal.update(b.look)
	if got := strings.Join(b.lines, " "); got != wanted {
		b.t.Fatalf("at %v the log has %q, want %q", at, got, wanted)
	}
}

func TestJournal(t *testing.T) {
	hung := finding("hung job")
	tenAndMore := strings.TrimSpace(strings.Repeat("warns ", 11))
	for name, test := range map[string]func(*logbook){
		"a finding is logged once, and ends after a minute without it": func(b *logbook) {
			b.want(0, "warns", hung)
			b.want(minute, "", hung)
			b.want(2*minute, "")
			b.want(3*minute-1, "")
			b.want(3*minute, "ends")
			b.want(4*minute, "")
		},
		"a short gap is no end": func(b *logbook) {
			b.want(0, "warns", hung)
			b.want(minute, "")
			b.want(minute+second, "", hung)
			b.want(5*minute, "")
			b.want(6*minute, "ends")
		},
		"a finding that comes back must be gone for half an hour, even after it gets more urgent": func(b *logbook) {
			b.want(0, "warns", hung)
			b.want(minute, "")
			b.want(2*minute, "ends")
			b.want(3*minute, "")
			b.want(32*minute, "warns", hung)
			b.want(33*minute, "warns", finding("hung job", urgent))
			b.want(hour, "")
			b.want(90*minute-1, "")
			b.want(90*minute, "ends")
		},
		"one that comes back later is new": func(b *logbook) {
			b.want(0, "warns", hung)
			b.want(minute, "")
			b.want(2*minute, "ends")
			b.want(33*minute, "warns", hung)
			b.want(hour, "")
			b.want(61*minute, "ends")
			if b.want(92*minute, ""); len(b.journal.entries) > 0 {
				b.t.Errorf("the journal keeps %v", b.journal.entries)
			}
		},
		"more urgency is logged at once, and less after half an hour without a break": func(b *logbook) {
			calm := finding("hung job", listed)
			b.want(0, "lists", calm)
			b.want(minute, "warns", hung)
			b.want(2*minute, "", calm)
			b.want(3*minute, "", hung)
			b.want(hour, "", calm)
			b.want(90*minute-1, "", calm)
			b.want(90*minute, "lists", calm)
		},
		"a finding that another explains has not ended": func(b *logbook) {
			line := finding("group-behind job")
			b.want(0, "warns", line)
			b.want(minute, "warns", line, hung)
			b.want(hour, "", line, hung)
		},
		"a failure that spreads to other groups is the same finding": func(b *logbook) {
			b.want(0, "warns warns", finding("failing job ann"), finding("groups-paused job ann"))
			b.want(minute, "", finding("failing job"), finding("groups-paused job"))
		},
		"a shared cause lasts while any job has it": func(b *logbook) {
			nodes := func(f *Finding) { f.shared = "nodes" }
			b.want(0, "warns", finding("capacity a", nodes))
			b.want(minute, "", finding("capacity b", nodes))
			b.want(hour, "", finding("capacity b", nodes))
		},
		"an outage of a kind lasts while any job has it": func(b *logbook) {
			b.want(0, "warns", numbered(6, "hung job%d")...)
			b.want(minute, "", numbered(6, "hung other%d")...)
			b.want(hour, "warns", finding("hung other0"))
			b.want(2*hour, "", finding("hung other0"))
		},
		"an outage does not end when its error changes": func(b *logbook) {
			b.want(0, "warns", numbered(6, "failing job%d", func(f *Finding) { f.pattern = "timeout" })...)
			refused := numbered(6, "failing job%d", func(f *Finding) { f.pattern = "refused" })
			b.want(minute, "warns", refused...)
			b.want(hour, "", refused...)
		},
		"a follower logs only its own disk and handlers": func(b *logbook) {
			on := func(node string) func(*Finding) { return func(f *Finding) { f.Subject = Subject{Node: node} } }
			b.node.Leads = false
			b.want(0, "warns warns", hung, finding("disk-low", on("a")), finding("stuck", on("a")), finding("disk-low", on("b")))
		},
		"the leader leaves out what others log": func(b *logbook) {
			b.want(0, "", finding("overdue job"), finding("disk-low", func(f *Finding) { f.Subject = Subject{Node: "b"} }))
		},
		"a former leader logs no end": func(b *logbook) {
			b.want(0, "warns", hung)
			b.node.Leads = false
			b.want(minute, "")
			b.want(hour, "")
		},
		"during a flood, other findings of its code are no news, unless they are more urgent": func(b *logbook) {
			b.isFlood = true
			b.want(0, tenAndMore, numbered(12, "paused a%d")...)
			b.want(minute, "", numbered(12, "paused b%d")...)
			b.want(hour, "warns", append(numbered(12, "paused b%d"), finding("paused c", urgent))...)
		},
		"without a flood, the next findings are logged": func(b *logbook) {
			all := numbered(12, "paused a%02d")
			b.want(0, tenAndMore, all...)
			b.want(minute, "warns", all[1:]...)
		},
		"the rest is logged once, even if it has two urgencies": func(b *logbook) {
			all := slices.Concat(numbered(11, "paused a%d"), numbered(11, "paused b%d", listed))
			b.want(0, tenAndMore+strings.Repeat(" lists", 10), all...)
			b.want(hour, "", all...)
			if b.look.nextChange != 0 {
				b.t.Error("the journal waits for the rest to calm down")
			}
		},
		"a flood that has ended is news when it comes back": func(b *logbook) {
			b.want(0, tenAndMore, numbered(11, "paused a%d")...)
			b.want(minute, "")
			b.want(2*minute, strings.ReplaceAll(tenAndMore, "warns", "ends"))
			b.isFlood = true
			b.want(3*minute, tenAndMore, numbered(11, "paused a%d")...)
		},
		"a flood of other jobs does not hide that one has a trouble": func(b *logbook) {
			b.isFlood = true
			b.want(0, "warns", hung)
			b.want(minute, "warns", hung, finding("hung other"))
		},
		"only a finding about a node may end without a change of the state": func(b *logbook) {
			b.want(0, "warns warns", finding("hung job", func(f *Finding) { f.Subject.Node = "a" }), finding("behind"))
			if !b.journal.hasOpen() || b.journal.hasOpenAboutNode() {
				b.t.Error("a finding about work counts as one about its node")
			}
		},
	} {
		t.Run(name, func(t *testing.T) { test(newLogbook(t)) })
	}
}

func TestWorkThatNoLookChecksDoesNotEnd(t *testing.T) {
	for name, node := range map[string]Node{"full disk": {Leads: true, DiskFull: true}, "stopped": {Leads: true, Err: errors.New("gone")}} {
		t.Run(name, func(t *testing.T) {
			b := newLogbook(t)
			b.want(0, "warns warns", finding("hung job"), finding("node-down"))
			b.node = node
			b.want(minute, "")
			b.want(hour, "ends") // of the node
		})
	}
}

// The erasure of a group may be what has ended its finding.
func TestOnlyTheFirstLineNamesTheGroup(t *testing.T) {
	b := newLogbook(t)
	b.want(0, "warns", finding("hung job ann", urgent))
	if got := fmt.Sprintf("%v", b.args); got != "[code hung kind h job job group ann severity critical problem It is bad. repair mend it]" {
		t.Errorf("the first line has %s", got)
	}
	b.want(hour, "")
	b.want(2*hour, "ends")
	if got := fmt.Sprintf("%v", b.args); got != "[code hung kind h job job duration 1h0m0s]" {
		t.Errorf("the last line has %s", got)
	}
}
