package executions

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func wantGroups(r *rig.Node, q chronos.GroupQuery, want ...string) {
	r.T.Helper()
	groups, err := r.Groups(r.Ctx, q)
	r.Must(err)
	var got []string
	for _, g := range groups {
		line := fmt.Sprintf("%s/%s: %d since %s", g.Job, g.Name, g.Backlog, rig.ClockText(g.Since))
		if g.Blocker.ID != "" {
			line += fmt.Sprintf(" behind %s %q", g.Blocker.Stage, g.Blocker.Error)
		}
		if g.Paused {
			line += ", paused"
		}
		got = append(got, line)
	}
	rig.WantSame(r.T, fmt.Sprintf("groups of %+v", q), got, want)
}

// failsOnPayload fails with its payload as the error. Without one, it takes a minute.
func failsOnPayload(ctx context.Context, x chronos.Execution) error {
	if len(x.Payload) > 0 {
		return errors.New(string(x.Payload))
	}
	return rig.Busy(time.Minute)(ctx, x)
}

func TestGroupsNameWhatBlocksThem(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("book", failsOnPayload)
		r.MustPut(chronos.Job{ID: "book", Handler: "book", Retry: retriesHourly})
		r.MustPut(chronos.Job{ID: "sync", Handler: "book", Retry: retriesHourly, Overlap: chronos.OverlapQueue})
		r.Start()
		block := func(job, group, poison string, behind int) {
			r.MustTrigger(job, chronos.TriggerRequest{Group: group, Payload: []byte(poison)})
			time.Sleep(time.Second)
			triggerMany(r, job, behind, chronos.TriggerRequest{Group: group})
		}
		for range 4 { // this line moves: it is the first to begin, and its first item is soon the youngest
			r.MustTrigger("book", chronos.TriggerRequest{Group: "a-moving"})
		}
		block("book", "small", "no room", 2)
		block("sync", "small", "other group", 1)
		block("sync", "", "no token", 3)
		block("book", "large", "no hotel", 400)
		r.MustTrigger("book", chronos.TriggerRequest{Group: "alone", Payload: []byte("blocks nobody")})
		r.AdvanceTo("00:02:30")
		r.MustTrigger("book", chronos.TriggerRequest{Group: "a-moving"})
		r.AdvanceTo("00:03:30")
		const (
			large, small = `book/large: 400 since 00:00:04 behind retrying "no hotel"`, `book/small: 2 since 00:00:01 behind retrying "no room"`
			queue, other = `sync/: 3 since 00:00:03 behind retrying "no token"`, `sync/small: 1 since 00:00:02 behind retrying "other group"`
			moving       = `book/a-moving: 1 since 00:02:30 behind running ""`
		)
		wantGroups(r, chronos.GroupQuery{}, large, queue, small, moving, other)
		wantGroups(r, chronos.GroupQuery{Oldest: true}, small, other, queue, large, moving)
		wantGroups(r, chronos.GroupQuery{Oldest: true, Limit: 2}, small, other)
		wantGroups(r, chronos.GroupQuery{Limit: 1}, large)
		wantGroups(r, chronos.GroupQuery{Job: "sync"}, queue, other)
		r.Must(r.Pause(r.Ctx, "sync", ""))
		r.Ctx = onlyJobs(r.Ctx, func(job string) (bool, error) { return job == "sync", nil })
		wantGroups(r, chronos.GroupQuery{Limit: 2}, queue+", paused", other+", paused")
	})
}

func TestOldestGroupIsFoundAfterARedrive(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("ship", failsOnPayload)
		r.MustPut(chronos.Job{ID: "ship", Handler: "ship", PauseGroupOnFailure: true})
		r.Start()
		poison := chronos.TriggerRequest{Group: "old", Payload: []byte("no address")}
		failed := r.MustTrigger("ship", poison)
		triggerMany(r, "ship", 2, poison)
		r.AdvanceTo("00:10:00")
		poison.Group = "new"
		triggerMany(r, "ship", 2, poison)
		r.AdvanceTo("00:20:00")
		_, err := r.Redrive(r.Ctx, failed.ID) // it returns to the front of the line, and is younger than those behind it
		r.Must(err)
		time.Sleep(time.Second)
		wantGroups(r, chronos.GroupQuery{Oldest: true, Limit: 1}, `ship/old: 2 since 00:00:00 behind failed "no address", paused`)
	})
}

func TestBufferIsListedLikeAGroup(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{ID: "tick", Schedule: chronos.Cron("* * * * *"), Overlap: chronos.OverlapBufferAll, Retry: retriesHourly})
		r.Start()
		r.AdvanceTo("00:05:30")
		for _, q := range []chronos.GroupQuery{{}, {Job: "tick", Oldest: true}} {
			wantGroups(r, q, fmt.Sprintf("tick/: 4 since 00:02:00 behind retrying %q", rig.ErrBoom))
		}
	})
}

func TestEachNodeHasItsOwnPartOfABuffer(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for _, s := range c.Nodes {
			if err := s.Handle("fail", rig.Fail); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(90 * time.Second)))
		c.MustPut(chronos.Job{
			ID: "tick", Handler: "fail", Schedule: chronos.Cron("* * * * *"), Overlap: chronos.OverlapBufferAll, Retry: retriesHourly,
			Placement: chronos.Placement{EveryNode: true},
		})
		time.Sleep(3 * time.Minute)
		groups, err := c.LeaderNode().Groups(t.Context(), chronos.GroupQuery{})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, g := range groups {
			got = append(got, fmt.Sprintf("%s: %d behind one of %s", g.Node, g.Backlog, g.Blocker.Attempts[0].Node))
		}
		rig.WantSame(t, "groups", got, []string{"a: 2 behind one of a", "b: 2 behind one of b", "c: 2 behind one of c"})
	})
}

func TestPausedGroupsAreListedWithTheirFailure(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("ship", failsOnPayload)
		r.MustPut(chronos.Job{ID: "ship", Handler: "ship", PauseGroupOnFailure: true})
		r.MustPut(chronos.Job{ID: "mail", Handler: "mail"})
		r.Start()
		r.Must(r.PauseGroup(r.Ctx, "mail", "ann", ""))
		triggerMany(r, "mail", 3, chronos.TriggerRequest{Group: "ann"})
		r.MustTrigger("ship", chronos.TriggerRequest{Group: "bob", Payload: []byte("no address")})
		triggerMany(r, "ship", 2, chronos.TriggerRequest{Group: "bob"})
		time.Sleep(time.Second)
		wantGroups(r, chronos.GroupQuery{Kind: "mail"}, "mail/ann: 3 since 00:00:00, paused")
		wantGroups(r, chronos.GroupQuery{Kind: "ship"}, `ship/bob: 2 since 00:00:00 behind failed "no address", paused`)
		wantGroups(r, chronos.GroupQuery{Kind: "unknown"})
		if groups, err := r.Groups(r.Ctx, chronos.GroupQuery{}); err != nil || groups[0].Kind != "mail" {
			t.Errorf("the groups are %+v: %v", groups, err)
		}
		for field, q := range map[string]chronos.GroupQuery{"Limit": {Limit: 1001}, "Job": {Job: "a:b"}} {
			_, err := r.Groups(r.Ctx, q)
			rig.WantField(t, err, "GroupQuery."+field)
		}
	})
}

func TestBlockedGroupIsFoundAmongMany(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "mail", Handler: "mail"})
		requests := make([]chronos.TriggerRequest, 4200) // more than a page
		for i := range requests {
			requests[i].Group = fmt.Sprintf("c%04d", i)
		}
		triggerMany(r, "mail", 2, requests[4096])
		time.Sleep(time.Second)
		triggerMany(r, "mail", 3, requests[4095])
		_, err := r.TriggerAll(r.Ctx, "mail", requests)
		r.Must(err)
		wantGroups(r, chronos.GroupQuery{Oldest: true}, `mail/c4096: 2 since 00:00:00 behind waiting ""`, `mail/c4095: 3 since 00:00:01 behind waiting ""`)
	})
}
