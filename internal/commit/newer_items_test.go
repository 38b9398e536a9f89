package commit

import (
	"errors"
	"testing"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

func TestWhichItemsAreNewerThanARequest(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		const older, moved, repeated, newer = 1, 2, 3, 4
		keyed := func(n int) Outcome {
			cmd := delayedTrigger("job", n)
			cmd.GetTrigger().Key = "key"
			return f.commit(f.Call(""), cmd)
		}
		f.edit("job", "")
		f.commit(f.Call(""), delayedTrigger("job", older))
		f.commit(f.Call(""), delayedTrigger("job", moved))
		keyed(repeated)
		r := f.newRequest(1)
		f.commit(f.Call(""), moveTrigger("job", moved))
		keyed(99)
		f.commit(f.Call(""), delayedTrigger("job", newer))

		for name, c := range map[string]struct {
			call *Call
			want int // 0: none
		}{
			"a request":                  {f.copyOf(r), newer},
			"one whose start is unknown": {f.copyOf(bridge.Request{}), 0},
			"no request":                 {f.Call(""), 0},
		} {
			items, err := c.call.NewerItems()
			must(t, err)
			for n := older; n <= newer; n++ {
				x := &store.Execution{Origin: store.Origin_ORIGIN_TRIGGER, IsReplacement: true}
				if got, err := items.Has(item(n), x); err != nil || got != (n == c.want) {
					t.Errorf("%s: item %d is newer: %t; %v", name, n, got, err)
				}
			}
		}
	})
}

func TestForgottenCommandMayHaveRenewedAnItem(t *testing.T) {
	withLog(t, func(t *testing.T, f *fixture) {
		const triggered, forgotten, known = store.Origin_ORIGIN_TRIGGER, 1, 2
		f.edit("job", "")
		r := bridge.Request{Since: f.position()} // no answer is that old
		f.commit(f.Call(""), trigger("job", known))
		items, err := f.copyOf(r).NewerItems()
		must(t, err)
		for name, c := range map[string]struct {
			item               int
			execution          *store.Execution
			isNewer, isUnknown bool
		}{
			"a plain item":              {forgotten, &store.Execution{Origin: triggered}, false, false},
			"a replacement":             {forgotten, &store.Execution{Origin: triggered, IsReplacement: true}, false, true},
			"redriven after an attempt": {forgotten, &store.Execution{Origin: triggered, AttemptsBeforeRedrive: 1}, false, true},
			"redriven without one":      {forgotten, &store.Execution{Origin: triggered, RedrivenBy: "ann"}, false, true},
			"its answer is kept":        {known, &store.Execution{Origin: triggered, IsReplacement: true}, true, false},
			"a scheduled run":           {known, &store.Execution{Origin: store.Origin_ORIGIN_SCHEDULE, RedrivenBy: "ann"}, false, false},
		} {
			got, err := items.Has(item(c.item), c.execution)
			if got != c.isNewer || errors.Is(err, errs.ErrConflict) != c.isUnknown || errors.Is(err, errs.ErrUncertain) != c.isUnknown {
				t.Errorf("%s: newer: %t; %v", name, got, err)
			}
		}
	})
}
