package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestMoreThanFiveFindingsOfAKindAreOne(t *testing.T) {
	behindRetry := func(f *Finding) { f.isRetried = true }
	for name, c := range map[string]struct {
		found          []*Finding
		others, repair string
	}{
		"hung jobs":          {numbered(6, "hung job%d"), "5 other jobs", "mend it; to see the others: chronos runs --kind h --status running"},
		"hung groups":        {numbered(6, "hung job g%d"), "5 other groups", "mend it; to see the others: chronos runs job --status running"},
		"retries":            {numbered(6, "attempts-failing job g%d"), "5 other groups", "fix the cause, then: chronos retry job --all"},
		"stalls":             {numbered(6, "stalled job%d"), "5 other jobs", "fix the cause, then: chronos retry --kind h --all"},
		"lines of retries":   {numbered(6, "blocked job g%d", behindRetry), "5 other groups", "fix the cause, then: chronos retry job --all"},
		"paused groups":      {numbered(6, "blocked job g%d"), "5 other groups", "mend it; to see the others: chronos paused-groups job"},
		"those of many jobs": {numbered(6, "blocked job%d ann"), "5 other jobs", "mend it; to see the others: chronos jobs --kind h"},
		"schedules":          {numbered(6, "schedule-blocked job g%d"), "5 other groups", "mend it; to see the others: chronos schedules job"},
		"removed failures":   {numbered(6, "failing job%d"), "5 other jobs", "mend it; to see the others: chronos jobs --kind h"},
	} {
		shown := verdict(c.found, false)
		if len(shown) != 1 || shown[0].Text != "It is bad (likewise "+c.others+")." || shown[0].Repair != c.repair {
			t.Errorf("%s: the verdict is %+v", name, shown)
		}
		if shown = verdict(c.found, true); !strings.Contains(shown[0].Text, "likewise at least "+c.others) {
			t.Errorf("%s: after a cut, the text is %q", name, shown[0].Text)
		}
	}
}

func TestFindingsThatStayApart(t *testing.T) {
	for name, found := range map[string][]*Finding{
		"only five":                 numbered(5, "hung job%d"),
		"no trouble of the handler": numbered(6, "paused job%d"),
		"of several kinds":          numbered(6, "hung job%d", func(f *Finding) { f.Subject.Kind = f.Subject.Job }),
		"without kinds":             numbered(6, "hung job%d", func(f *Finding) { f.Subject.Kind = "" }),
	} {
		if shown := verdict(found, false); len(shown) != len(found) || shown[0].Text != "It is bad." || shown[0].Repair != "mend it" {
			t.Errorf("%s: the verdict is %+v", name, shown)
		}
	}
}

func TestFailuresOfManyJobs(t *testing.T) {
	names := strings.Fields("ann bob cy dan eve flo")
	rule(t, "errors that differ in a name have one repair, which spares another cause", func(s *state) {
		for i, id := range names {
			s.job(id, &def{}).item(time.Duration(i)*second + second/2).failWith("no mailbox for " + id)
		}
		s.job("zoe", &def{}).item(minute).failWith("boom")
		const selection = "--kind h --all --owed --since 2030-01-10T00:00:00Z --error 'no mailbox for @name'"
		f := s.want(minute, "failing ann, failing zoe").advises("chronos redrive " + selection).advises("chronos dismiss " + selection)
		f.check(f.Selection != nil && f.Selection.Kind == "h" && f.Selection.Job == "", "a selection of the kind", "h")
	})
	rule(t, "groups with another error stay apart", func(s *state) {
		j := s.queue()
		for _, group := range names {
			j.item(0).in(group).failAndPause()
		}
		j.item(second).in("zoe").failAndPause()[0].Error = "no such mailbox"
		s.want(minute, "blocked job ann, blocked job zoe").says("likewise 5 other groups")
	})
	rule(t, "the same error stays as it is", func(s *state) {
		for i := range 12 {
			s.job(fmt.Sprintf("job%02d", i), &def{}).item(0).failWith("the server is down")
		}
		s.want(minute, "failing job00 (alarm)").advises("--error 'the server is down'")
	})
	rule(t, "different errors have one finding, but no dismissal", func(s *state) {
		for i, cause := range strings.Fields("blocked denied full refused spam unknown") {
			s.job(fmt.Sprint("job", i), &def{}).item(0).failWith("cannot send: " + cause)
		}
		s.want(minute, "failing job0").advises("fix the causes").omits("dismiss").omits("--error")
	})
	rule(t, "jobs with several errors each have no dismissal either", func(s *state) {
		for _, id := range names {
			j := s.job(id, &def{})
			j.item(0).failWith("timeout")
			j.item(second).failWith("boom")
			busy(j)
		}
		s.want(minute, "failing ann").omits("dismiss")
	})
	rule(t, "failures that come back are not owed", func(s *state) {
		for _, id := range names {
			s.job(id, &def{Schedule: "@hourly"}).ran(hour, "F.F.")
		}
		s.want(minute, "failing ann (alarm)").advises("--all --status failed --status timed_out --status lost --since 2030-01-09T23:00:00Z").omits("--owed")
	})
}
