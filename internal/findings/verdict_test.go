package findings

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/store"
)

// finding makes a finding of the kind "h" from its code, job and group, as in "hung mail ann".
func finding(text string, edits ...func(*Finding)) *Finding {
	words := append(strings.Fields(text), "", "")
	f := &Finding{
		Code: Code(words[0]), Subject: Subject{Kind: "h", Job: words[1], Group: words[2]}, Since: epoch, countsFrom: epoch,
		Text: "It is bad.", Repair: "mend it",
	}
	for _, edit := range edits {
		edit(f)
	}
	return f
}

func wholeJob(f *Finding) { f.ofWholeJob = true }
func urgent(f *Finding)   { f.urgency = critical }
func listed(f *Finding)   { f.urgency = onList }

// numbered makes n findings, for each of which the text has a %d.
func numbered(n int, text string, edits ...func(*Finding)) (all []*Finding) {
	for i := range n {
		all = append(all, finding(fmt.Sprintf(text, i), edits...))
	}
	return all
}

// summary writes findings as finding reads them, with "!" for an alarm.
func summary(found []Finding) string {
	var all []string
	for _, f := range found {
		one := strings.TrimSpace(fmt.Sprint(f.Code, " ", f.Subject.Job, " ", f.Subject.Group))
		if f.urgency == critical {
			one += "!"
		}
		all = append(all, one)
	}
	return strings.Join(all, ", ")
}

func TestVerdictLeavesOneFindingForEachCause(t *testing.T) {
	type all = []*Finding
	past := func(f *Finding) { f.isPast = true }
	behindRetry := func(f *Finding) { f.isRetried = true }
	holds := func(f *Finding) { f.heldKey = "key" }
	awaits := func(f *Finding) { f.shared = "key" }
	for name, c := range map[string]struct {
		found  all
		wanted string
	}{
		"a hang explains its line":                {all{finding("group-behind a ann"), finding("hung a ann")}, "hung a ann"},
		"but not that of another group":           {all{finding("group-behind a ann"), finding("hung a")}, "hung a, group-behind a ann"},
		"nor that of another job":                 {all{finding("group-behind b"), finding("hung a")}, "hung a, group-behind b"},
		"a trouble of the job explains each line": {all{finding("group-behind a ann"), finding("capacity a", wholeJob)}, "capacity a"},
		"one retry does not explain the job's":    {all{finding("capacity a", wholeJob), finding("attempts-failing a")}, "attempts-failing a, capacity a"},
		"a failure explains an overdue job":       {all{finding("overdue a", urgent), finding("failing a ann")}, "failing a ann!"},
		"unless the job has succeeded since":      {all{finding("overdue a", urgent), finding("failing a", past)}, "overdue a!, failing a"},
		"an outage explains a line behind it":     {all{finding("blocked a ann", behindRetry), finding("attempts-failing a", wholeJob)}, "attempts-failing a"},
		"but not a paused group":                  {all{finding("blocked a ann"), finding("attempts-failing a", wholeJob)}, "blocked a ann, attempts-failing a"},
		"a blocked line has its single retry":     {all{finding("blocked a ann", behindRetry), finding("attempts-failing a ann")}, "blocked a ann"},
		"an outage explains a slowdown":           {all{finding("slower a"), finding("attempts-failing a", wholeJob)}, "attempts-failing a"},
		"one retry does not":                      {all{finding("slower a"), finding("attempts-failing a")}, "attempts-failing a, slower a"},
		"a cause keeps its higher urgency":        {all{finding("group-behind a"), finding("hung a", urgent)}, "hung a!"},
		"urgency reaches the cause of a cause":    {all{finding("parallel-full a", wholeJob), finding("hung a", holds), finding("concurrency-key c", urgent, awaits)}, "parallel-full a!"},
		"a wait for no key has no holder":         {all{finding("concurrency-key a"), finding("hung b")}, "hung b, concurrency-key a"},
	} {
		if got := summary(verdict(c.found, false)); got != c.wanted {
			t.Errorf("%s: the verdict is %q, want %q", name, got, c.wanted)
		}
	}
}

func TestVerdictIsOrderedByUrgencyCodeAndAge(t *testing.T) {
	older := func(f *Finding) { f.Since = epoch.Add(-hour) }
	found := []*Finding{finding("trouble e", listed), finding("paused a"), finding("paused b", older), finding("hung d"), finding("slower c", urgent)}
	if got := summary(verdict(found, false)); got != "slower c!, hung d, paused b, paused a, trouble e" {
		t.Errorf("the verdict is %q", got)
	}
}

func TestVerdictIsShort(t *testing.T) {
	ofOtherKind := func(f *Finding) { f.Subject.Kind = "other" }
	found := slices.Concat(numbered(12, "paused a%02d"), numbered(2, "paused b%d", ofOtherKind), numbered(1, "paused c%d", listed), numbered(1, "slower d%d", listed))
	for isCut, rest := range map[bool]string{false: "And 3 more findings with the code paused.", true: "And at least 3 more findings with the code paused."} {
		shown := verdict(found, isCut)
		if len(shown) < 12 || summary(shown[9:]) != "paused a09, paused b0, paused, slower d0, paused c0" || shown[11].Text != rest {
			t.Errorf("want ten, the first of another kind and %q in %+v", rest, shown)
		}
	}
}

func TestVerdictForgetsTheJobsOfAnEarlierOne(t *testing.T) {
	holder := finding("hung holder", func(f *Finding) { f.heldKey = "key" })
	verdict([]*Finding{holder, finding("concurrency-key hidden", func(f *Finding) { f.shared = "key" })}, false)
	if text := verdict([]*Finding{holder}, false)[0].Text; strings.Contains(text, "hidden") {
		t.Errorf("the text is %q", text)
	}
}

func TestFilterComesBeforeTheVerdict(t *testing.T) {
	rule(t, "a cause in a hidden job conceals no effect, and names no hidden job", func(s *state) {
		s.job("holder", &def{ConcurrencyKey: "key"}).item(0).start()
		s.job("job", &def{ConcurrencyKey: "key"}).item(0).wait(store.Wait_WAIT_KEY)
		s.want(hour, "hung holder").says("job job waits for its concurrency key")
		s.wantFor(only("job"), "concurrency-key job")
		s.wantFor(only("holder"), "hung holder").omits("waits for")
	})
	rule(t, "a job that waits for its own key is not named twice", func(s *state) {
		j := s.job("job", &def{ConcurrencyKey: "key"})
		j.item(0).start()
		j.item(0).wait(store.Wait_WAIT_KEY)
		s.want(hour, "hung job").omits("waits for")
	})
	rule(t, "everybody sees the findings about nodes", func(s *state) {
		s.queue().item(0).fail(0)
		s.node.Stuck = 1
		s.wantFor(only("other"), "stuck (warning)")
	})
	rule(t, "the error of a filter is that of the call", func(s *state) {
		s.queue().item(0).fail(0)
		refused := errors.New("refused")
		if _, err := s.finder.Find(func(string) (bool, error) { return false, refused }); !errors.Is(err, refused) {
			s.t.Errorf("the error is %v", err)
		}
	})
}
