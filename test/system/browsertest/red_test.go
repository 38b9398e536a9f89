package browsertest

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// reds lists the elements in which anything is red. It judges the hue, so that it also finds a red of another name.
const reds = `(() => {
	const isRed = ([r, g, b, a = 1]) => a > 0 && r - Math.max(g, b) >= 12 && Math.abs(g - b) < (r - Math.min(g, b)) / 3;
	const paints = ['color', 'backgroundColor', 'borderTopColor', 'borderLeftColor', 'boxShadow', 'fill', 'stroke'];
	const hasRedStyle = (e) => [null, '::before', '::after'].map((part) => getComputedStyle(e, part))
		.some((style) => paints.some((paint) => isRed(style[paint].match(/rgba?\((.*?)\)/)?.[1].split(',').map(Number) ?? [0, 0, 0])));
	const hasRedPixel = (e) => {
		const copy = new OffscreenCanvas(e.width, e.height).getContext('2d'); // the console complains if a canvas is read twice
		copy.drawImage(e, 0, 0);
		const { data } = copy.getImageData(0, 0, e.width, e.height);
		const isRedAt = (i) => data[i + 3] > 127 && isRed(data.subarray(i, i + 3));
		for (let i = 0; i < data.length; i += 4) if ([0, 4, 8].every((d) => isRedAt(i + d) && isRedAt(i + d + 8 * e.width))) return true; // edges mix colors
		return false;
	};
	return [...document.querySelectorAll('body *')].filter((e) => e.getClientRects().length > 0 && (hasRedStyle(e) || (e.tagName === 'CANVAS' && hasRedPixel(e))));
})()`

// redRows returns the jobs or kinds whose rows have something red.
func (b *browser) redRows() []string {
	b.t.Helper()
	return eval[[]string](b, "[...new Set("+reds+".map((e) => e.closest('tr')?.querySelector('.id').innerText).filter(Boolean))].sort()")
}

func (b *browser) hasNoRed(page string) {
	b.t.Helper()
	for _, theme := range wideThemes() {
		b.look(1280, 900, theme)
		b.drawn()
		if red := eval[[]string](b, reds+".slice(0, 3).map((e) => e.outerHTML.slice(0, 100))"); len(red) > 0 {
			b.t.Errorf("the page %q is red in the %s theme: %q", page, theme, red)
		}
	}
}

// bounceInSixJobs is a healthy service. Each of its jobs has three failed items, of which one is over a day old.
func bounceInSixJobs(s *troubles.Service) {
	for _, id := range []string{"export", "invoice", "mail", "push", "sms", "thumbnail"} {
		s.Must(s.Handle(id, func(_ context.Context, x chronos.Execution) error {
			time.Sleep(time.Second)
			if x.Note == "bounces" {
				return troubles.ErrRefused
			}
			return nil
		}))
		s.MustPut(chronos.Job{ID: id, Handler: id, Parallel: 4})
	}
	for _, pause := range []time.Duration{25 * time.Hour, 5 * time.Minute, 5 * time.Minute} {
		for job := range s.Jobs(s.Ctx, nil) {
			s.MustTrigger(job.ID, chronos.TriggerRequest{Group: "ann", Note: "bounces"})
			for range 4 {
				s.MustTrigger(job.ID, chronos.TriggerRequest{Group: "ann"})
			}
		}
		s.Pass(pause)
	}
}

// breakJobs adds jobs of one kind, of which the first n lose all their work.
func breakJobs(s *troubles.Service, n int, ids ...string) {
	s.Must(s.Handle("broken", func(_ context.Context, x chronos.Execution) error {
		if x.Note == "passes" {
			return nil
		}
		return troubles.ErrRefused
	}))
	for i, id := range ids {
		s.MustPut(chronos.Job{ID: id, Handler: "broken", Parallel: 4})
		for j := 0; i < n && j < 12; j++ {
			s.MustTrigger(id, chronos.TriggerRequest{})
		}
	}
	s.Pass(20 * time.Minute)
}

func TestOnlyAnAlarmIsRed(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	play(bounceInSixJobs)
	b.open(st.base, "executions?stage=failed")
	failure := eval[string](b, "document.querySelector('#runs tbody th a').hash.slice(2)")
	for _, page := range [][2]string{
		{"", "No alarm. 6 entries on the list."}, {"jobs", "550"}, {"jobs?q=ann", "group ann"}, {"jobs/mail", "550"}, {"edit/mail", "If it fails"},
		{"kinds?by=job", "thumbnail"}, {"kinds/mail?by=job", "550"}, {"groups", "Groups"}, {"executions", "550"}, {"executions?job=mail&group=ann", "Not done yet"},
		{failure, "550"}, {"timeline", "12 failed"}, {"timeline?view=week", "Timeline"}, {"changes", "Changes"}, {"cluster", "This node"},
	} {
		b.visit(page[0])
		b.has("main", page[1])
		b.hasNoRed(page[0])
	}
	b.visit("jobs/mail")
	b.button("Delete mail")
	b.has("#delete", "Delete job")
	b.hasNoRed("the question before a deletion")
	b.click("#delete [type=button]")
	b.visit("jobs")
	b.inspect("jobs-calm", 900)

	play(func(s *troubles.Service) { breakJobs(s, 1, "webhook", "webhook-2") })
	for page, want := range map[string]string{"": "broken", "jobs": "webhook", "kinds/broken": "webhook"} {
		b.visit(page)
		if red := b.redRows(); !slices.Equal(red, []string{want}) {
			t.Errorf("on the page %q, these rows are red: %q", page, red)
		}
	}
	b.visit("jobs")
	b.has("#list tbody tr:first-child", "alarm: failing")
	b.inspect("jobs-alarm", 900)
	b.visit("jobs/webhook")
	b.wait(reds + ".some((e) => e.closest('.head'))")
	b.inspect("job-alarm", 900)
	b.visit("jobs/mail")
	b.hasNoRed("jobs/mail")
	b.quiet()
}

func TestJobsThatShareAnAlarmAreRed(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	ids := []string{"a", "b", "c", "d", "e", "f", "g", "idle"}
	play := st.start(t)
	play(func(s *troubles.Service) {
		breakJobs(s, 7, ids...)
		s.MustPut(chronos.Job{ID: "muted", Handler: "broken", Labels: map[string]string{chronos.AlarmLabel: "off"}})
		s.MustTrigger("muted", chronos.TriggerRequest{})
		s.MustPut(chronos.Job{ID: "healed", Handler: "broken", Parallel: 1})
		s.MustTrigger("healed", chronos.TriggerRequest{})
		s.Pass(time.Minute)
		s.MustTrigger("healed", chronos.TriggerRequest{Note: "passes"})
		s.Pass(time.Minute)
	})
	b.open(st.base, "")
	b.has("h1.bad", "1 thing needs attention")
	b.visit("jobs")
	if red := b.redRows(); !slices.Equal(red, ids[:7]) {
		t.Errorf("these jobs are red: %q", red)
	}
	if n := eval[int](b, "performance.getEntriesByType('resource').filter((r) => r.name.includes('/findings?job')).length"); n > 0 {
		t.Errorf("the list has asked for the findings of %d single jobs", n)
	}
	play(func(s *troubles.Service) {
		for i := range 20 {
			s.MustPut(chronos.Job{ID: fmt.Sprint("more-", i), Handler: "broken"})
		}
	})
	b.visit("jobs")
	if red := b.redRows(); !slices.Equal(red, []string{"broken"}) {
		t.Errorf("with the kind folded, these rows are red: %q", red)
	}
	b.quiet()
}

func TestClusterIsRedOnlyWithAnAlarm(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	play(func(s *troubles.Service) {
		s.MustPut(chronos.Job{ID: "mail", Handler: "absent"})
		s.MustTrigger("mail", chronos.TriggerRequest{})
		s.Pass(10 * time.Second)
	})
	b.open(st.base, "cluster")
	b.has("main", "no node has it")
	b.hasNoRed("cluster")
	play(func(s *troubles.Service) { s.Pass(5 * time.Minute) })
	b.visit("cluster")
	b.wait(reds + ".some((e) => e.innerText.includes('no node has it'))")
	b.has(".tile.bad", "no node can run it")
	b.quiet()
}

func TestListOfJobsOutlastsItsFindings(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "mail", Handler: "mail"})
	b.open(s.base, "")
	b.interfere("/findings", `Response.json({ title: 'Broken' }, { status: 500 })`)
	for page, text := range map[string]string{"jobs": "mail", "cluster": "a single process"} {
		b.visit(page)
		b.has("main [role=alert]", "Broken")
		b.has("main", text)
	}
	b.quiet()
}
