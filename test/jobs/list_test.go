package jobs

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func list(r *rig.Node, q chronos.Query) []string {
	r.T.Helper()
	var out []string
	for x, err := range r.Executions(r.Ctx, q) {
		if err != nil {
			r.T.Fatalf("Executions(%+v): %v", q, err)
		}
		out = append(out, x.ID)
	}
	return out
}

func jobsMatching(r *rig.Node, q chronos.LabelQuery, after string) (ids []string) {
	r.T.Helper()
	for job, err := range r.JobsMatching(r.Ctx, q, after) {
		r.Must(err)
		ids = append(ids, job.ID)
	}
	return ids
}

func TestExecutionsFiltersAndPages(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Count: -1}}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustHandleAs("bad", rig.Fail)
		team := func(name string) map[string]string { return map[string]string{"team": name} }
		r.MustPut(chronos.Job{ID: "a", Schedule: chronos.Every(time.Second), Labels: team("x")})
		r.MustPut(chronos.Job{ID: "a/b", Schedule: chronos.Every(3 * time.Second), Handler: "bad", Labels: team("y")})
		r.MustPut(chronos.Job{ID: "a-b", Schedule: chronos.Every(5 * time.Second)})
		r.MustPut(chronos.Job{ID: "empty"})
		r.MustPut(chronos.Job{ID: "deleted", Schedule: chronos.Every(7 * time.Second), Labels: team("y")})
		r.Start()
		r.AdvanceTo("00:08:00")
		r.Must(r.Delete(r.Ctx, "deleted"))
		r.AdvanceTo("00:10:00")
		r.StopRun()

		// All of them, by an independent route: every job's list, sorted.
		var all []chronos.Execution
		for _, job := range []string{"a", "a/b", "a-b", "empty", "deleted"} {
			all = append(all, r.Ledger(job)...)
		}
		slices.SortFunc(all, func(x, y chronos.Execution) int {
			if c := y.Due.Compare(x.Due); c != 0 {
				return c
			}
			return -1 * compare(x.ID, y.ID)
		})
		if len(all) < 600+200+120+68 {
			t.Fatalf("%d rows", len(all))
		}
		pick := func(want func(chronos.Execution) bool) (out []string) {
			for _, x := range all {
				if want(x) {
					out = append(out, x.ID)
				}
			}
			return out
		}
		failed := []chronos.Status{chronos.StatusFailed}
		ofY, err := chronos.ParseLabels("team in (y, z)")
		r.Must(err)
		if jobs := jobsMatching(r, ofY, ""); !slices.Equal(jobs, []string{"a/b"}) {
			t.Errorf("jobs of team y: %v", jobs)
		}
		if jobs := jobsMatching(r, chronos.LabelQuery{}, "a-b"); !slices.Equal(jobs, []string{"a/b", "empty"}) {
			t.Errorf("jobs after a-b: %v", jobs)
		}
		from, to := rig.At("00:03:00"), rig.At("00:03:30")
		for name, tc := range map[string]struct {
			q    chronos.Query
			want func(chronos.Execution) bool
		}{
			"all":            {chronos.Query{}, func(chronos.Execution) bool { return true }},
			"job":            {chronos.Query{Job: "a"}, func(x chronos.Execution) bool { return x.Job == "a" }},
			"labels":         {chronos.Query{Labels: ofY}, func(x chronos.Execution) bool { return x.Job == "a/b" || x.Job == "deleted" }},
			"job and labels": {chronos.Query{Job: "deleted", Labels: ofY}, func(x chronos.Execution) bool { return x.Job == "deleted" }},
			"other job":      {chronos.Query{Job: "a", Labels: ofY}, func(chronos.Execution) bool { return false }},
			"failed, labels": {chronos.Query{Status: failed, Labels: ofY}, func(x chronos.Execution) bool { return x.Status == chronos.StatusFailed }},
			"status":         {chronos.Query{Status: failed}, func(x chronos.Execution) bool { return x.Status == chronos.StatusFailed }},
			"job and status": {chronos.Query{Job: "a", Status: failed}, func(x chronos.Execution) bool { return false }},
			"from":           {chronos.Query{From: from}, func(x chronos.Execution) bool { return !x.Due.Before(from) }},
			"to":             {chronos.Query{To: to}, func(x chronos.Execution) bool { return !x.Due.After(to) }},
			"range":          {chronos.Query{From: from, To: to}, func(x chronos.Execution) bool { return !x.Due.Before(from) && !x.Due.After(to) }},
			"job and range":  {chronos.Query{Job: "a/b", From: from, To: to}, func(x chronos.Execution) bool { return x.Job == "a/b" && !x.Due.Before(from) && !x.Due.After(to) }},
			"deleted job":    {chronos.Query{Job: "deleted"}, func(x chronos.Execution) bool { return x.Job == "deleted" }},
			"unknown job":    {chronos.Query{Job: "nobody"}, func(x chronos.Execution) bool { return false }},
			"nothing":        {chronos.Query{From: to, To: from}, func(x chronos.Execution) bool { return false }},
		} {
			want := pick(tc.want)
			if got := list(r, tc.q); !slices.Equal(got, want) {
				t.Errorf("%s: %d rows, want %d", name, len(got), len(want))
			}
			for _, size := range []int{1, 7, 256, 257} {
				if size == 1 && len(want) > 100 {
					continue
				}
				var got []string
				for q := tc.q; ; {
					q.Limit = size
					page := list(r, q)
					got = append(got, page...)
					if len(page) < size {
						break
					}
					q.After = page[len(page)-1]
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s, %d a page: %d rows, want %d", name, size, len(got), len(want))
				}
			}
		}
	})
}

func compare(a, b string) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

// Rows that are added or pruned while a list is read neither repeat nor hide others.
func TestExecutionsWhileRowsAreAdded(t *testing.T) {
	t.Parallel()
	for _, job := range []string{"job", ""} {
		rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Count: -1}}, func(r *rig.Node) {
			r.MustHandle(rig.Succeed)
			r.MustPut(chronos.Job{Schedule: chronos.Every(time.Second)})
			r.MustPut(chronos.Job{ID: "other", Schedule: chronos.Every(2 * time.Second)})
			r.Start()
			end := testlong.Size("00:05:00", "00:20:00") // more rows than a page has
			r.AdvanceTo(end)
			before := list(r, chronos.Query{Job: job})
			n, seen := 0, map[string]bool{}
			for x, err := range r.Executions(r.Ctx, chronos.Query{Job: job}) {
				r.Must(err)
				if seen[x.ID] {
					t.Errorf("%s twice", x.ID)
				}
				seen[x.ID] = true
				if n++; n%100 == 0 {
					time.Sleep(10 * time.Second) // ten more rows
				}
			}
			for _, id := range before {
				if !seen[id] {
					t.Errorf("%s is missing", id)
				}
			}
			// Paging by cursor, in the same way.
			var last string
			got := 0
			for {
				page := list(r, chronos.Query{Job: job, After: last, Limit: 100, To: rig.At(end)})
				got += len(page)
				if len(page) < 100 {
					break
				}
				last = page[99]
				time.Sleep(5 * time.Second)
			}
			if got < len(before)-2 || got > len(before) {
				t.Errorf("%d rows by pages, %d before", got, len(before))
			}
		})
	}
}

// A list may be left early, and read twice.
func TestListsMayBeLeftEarly(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for i := range 600 {
			r.MustPut(chronos.Job{ID: fmt.Sprintf("%03d", i), Labels: map[string]string{"odd": fmt.Sprint(i % 2)}})
			r.MustTrigger(fmt.Sprintf("%03d", i), chronos.TriggerRequest{})
		}
		jobs := r.Jobs(r.Ctx, chronos.Selector{"odd": "1"})
		for range 2 {
			n := 0
			for j, err := range jobs {
				r.Must(err)
				if want := fmt.Sprintf("%03d", 2*n+1); j.ID != want {
					t.Fatalf("job %s, want %s", j.ID, want)
				}
				if n++; n == 200 {
					break
				}
			}
		}
		n := 0
		for range jobs {
			n++
		}
		if n != 300 {
			t.Errorf("%d jobs", n)
		}
		for range r.Executions(r.Ctx, chronos.Query{}) {
			break
		}
		for range r.Versions(r.Ctx, "000") {
			break
		}
		if got := len(list(r, chronos.Query{})); got != 600 {
			t.Errorf("%d executions", got)
		}
	})
}

func TestJobsAfter(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		ids := []string{"a", "a-b", "a.b", "a/b", "ab", "b", "c"}
		for i, id := range ids {
			r.MustPut(chronos.Job{ID: id, Labels: map[string]string{"odd": fmt.Sprint(i % 2)}})
		}
		after := func(sel chronos.Selector, id string) (out []string) {
			for j, err := range r.JobsAfter(r.Ctx, sel, id) {
				r.Must(err)
				out = append(out, j.ID)
			}
			return out
		}
		for i, id := range ids {
			rig.WantSame(t, "after "+id, after(nil, id), ids[i+1:])
		}
		rig.WantSame(t, "all", after(nil, ""), ids)
		rig.WantSame(t, "after what is not there", after(nil, "a0"), ids[4:])
		rig.WantSame(t, "of those picked", after(chronos.Selector{"odd": "1"}, "a/b"), []string{"b"})
		r.Must(r.Delete(r.Ctx, "b"))
		rig.WantSame(t, "after what was deleted", after(nil, "b"), ids[6:])
		for _, err := range r.JobsAfter(r.Ctx, nil, "!") {
			rig.WantField(t, err, "id")
		}
	})
}
