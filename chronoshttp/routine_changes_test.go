package chronoshttp

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestRoutineCallsBuryNoChange(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", Handler: "fails"})
		shop := chronos.WithActor(t.Context(), "shop")
		for i := range 30 {
			r.pass(time.Second)
			customer := fmt.Sprint("customer/", i)
			pauser := shop
			if i == 7 {
				pauser = chronos.WithActor(shop, "ann")
			}
			_, scheduleErr := r.s.Schedule(chronos.WithActor(shop, customer), "a", customer, chronos.Cron("0 9 * * *"), nil)
			_, eraseErr := r.s.Erase(shop, "another")
			if err := errors.Join(scheduleErr, eraseErr, r.s.PauseGroup(pauser, "a", customer, "")); err != nil {
				t.Fatal(err)
			}
		}
		var listed []string
		cursor := ""
		for range 3 {
			page := decode[apijson.NotableChanges](r.get(base + "/changes:notable?fold=true&limit=2&cursor=" + cursor).want(http.StatusOK))
			for _, c := range page.Items {
				listed = append(listed, fmt.Sprintf("%s %s+%d", c.Kind, c.Actor, c.Folded))
			}
			cursor = page.NextCursor
		}
		equal(t, "folded", strings.Join(listed, ", "), "group.paused shop+28, erased shop+29, group.scheduled customer/29+29, group.paused ann+0, deployed +0")
		equal(t, "the last cursor", cursor, "")
		equal(t, "unfolded", len(decode[apijson.NotableChanges](r.get(base+"/changes:notable?limit=100")).Items), 91)
		r.get(base+"/changes:notable?fold=true&cursor=x").problem(http.StatusBadRequest, codeInvalid, "cursor")
	})
}

func TestWhatIsRoutine(t *testing.T) {
	for _, c := range []struct {
		kind        chronos.ChangeKind
		every       time.Duration
		count, want int
	}{
		{chronos.ChangeRedriven, 24 * time.Hour, 11, 1},
		{chronos.ChangeRedriven, time.Minute, 10, 10},
		{chronos.ChangeRedriven, 48 * time.Hour, 11, 11},
		{chronos.ChangeDeployed, time.Minute, 11, 11},
	} {
		r := newRoutines(routineOfOneActor)
		for i := range c.count {
			at := epoch.Add(-time.Duration(i) * c.every)
			r.add(&apijson.NotableChange{Kind: c.kind, At: at, LastAt: at}, "")
		}
		equal(t, fmt.Sprint(c), len(r.listed), c.want)
	}
}
