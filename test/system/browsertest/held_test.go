package browsertest

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestOverviewNamesPausesThatHoldWork(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	enqueue := func(s *troubles.Service) {
		enqueueNumbered(s, "mail", 20, noGroup)
		enqueueNumbered(s, "orders", 12, func(i int) string { return fmt.Sprint("order/", i%6) })
		enqueueNumbered(s, "ship", 3, func(int) string { return "acme" })
	}
	play(func(s *troubles.Service) {
		for _, job := range []chronos.Job{{ID: "mail", Parallel: 4}, {ID: "orders"}, {ID: "ship"}, {ID: "idle"}} {
			handleJob(s, job, rig.Succeed)
		}
		s.Must(s.Pause(chronos.WithActor(s.Ctx, "ann"), "mail", "the <b>provider</b> is down"))
		s.Must(s.PauseWith(chronos.WithActor(s.Ctx, "bob"), "orders", chronos.PauseOptions{Until: time.Now().Add(3 * time.Hour)}))
		s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "eve"), "ship", "acme", ""))
		s.Must(s.Pause(s.Ctx, "idle", ""))
		enqueue(s)
		s.Pass(time.Second)
	})
	b.open(st.base, "")
	b.has("#attention .listed", "Job mail has been paused for 1 s by ann")
	for job, texts := range map[string][]string{"mail": {"ann", "the <b>provider</b> is down", "20"}, "orders": {"bob", "in 3 h", "12"}, "ship": {"eve", "acme", "3"}} {
		for _, text := range texts {
			b.has("#held tr:has([data-key='job "+job+"'])", text)
		}
	}
	b.lacks("#held", "idle")

	play(func(s *troubles.Service) {
		for range 2 {
			s.Pass(time.Minute)
			enqueue(s)
		}
		s.Pass(time.Second)
	})
	b.visit("")
	for kind, held := range map[string]int{"mail": 60, "orders": 36, "ship": 9} {
		b.has(rowOfKind(kind), fmt.Sprint(held, " held by a pause"))
		b.lacks(rowOfKind(kind), "grows")
	}
	b.has("[data-figure=queue]", "0\nbacklog now")
	b.has("[data-figure=held]", "105\nheld by a pause")
	b.hasNoRed("overview")
	b.inspect("overview-held", 1100)
	b.visit("kinds/orders")
	b.has("#held", "bob")
	b.lacks("#held", "ann")
	b.has("#state", "36 more held by a pause")
	b.lacks("#state", "a turn")
	for _, page := range []string{"jobs", "cluster"} {
		b.visit(page)
		b.has(".tile", "Backlog\n0\nand 105 held by a pause")
	}

	play(func(s *troubles.Service) {
		_, err := s.ResumeAll(s.Ctx, nil)
		s.Must(errors.Join(err, s.ResumeGroup(s.Ctx, "ship", "acme")))
		s.Pass(time.Minute)
	})
	b.visit("")
	b.has("h1", "All is well")
	b.wait("document.querySelector('#held').hidden && !document.querySelector('[data-figure=held]')")
	b.quiet()
}

func TestUserOfSomeJobsSeesOnlyTheirPauses(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	server := serve(t, s.Scheduler, func(_ *http.Request, a chronoshttp.Access) (string, error) {
		if a.Action != chronoshttp.ActionRead || (a.Job != "" && a.Job != "mine") {
			return "", errors.New("no")
		}
		return "sue", nil
	})
	for _, job := range []string{"mine", "secret"} {
		s.put(chronos.Job{ID: job, Handler: "nobody", Parallel: 1})
		s.must(s.PauseWith(chronos.WithActor(t.Context(), "ann"), job, chronos.PauseOptions{Until: time.Now().Add(time.Hour)}))
		_, err := s.Trigger(t.Context(), job, chronos.TriggerRequest{})
		s.must(err)
	}
	b.open(server.URL+"/ops/chronos/", "")
	b.has("#held", "mine")
	b.has("#held h2", "1 execution is held by a pause")
	b.lacks("main", "secret")
	b.quiet()
}
