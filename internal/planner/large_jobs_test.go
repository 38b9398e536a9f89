package planner

import (
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos/store"
)

func TestPassesAreBoundedInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perPass = 512
		r := newCrowdRig(t, &store.Definition{Handler: "a", Schedule: daily, Parallel: 1, Payload: make([]byte, passBytesMax/perPass)})
		for _, want := range []int{perPass, 2 * perPass, crowdSize} {
			if err := r.pass(t.Context()); err != nil || r.fired["0"] != want {
				t.Fatalf("%d have fired, want %d: %v", r.fired["0"], want, err)
			}
		}
	})
}
