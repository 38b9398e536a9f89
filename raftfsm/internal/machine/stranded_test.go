package machine

import (
	"testing"

	"github.com/chronos-go/chronos/store"
)

func TestIsStranded(t *testing.T) {
	t.Parallel()
	with, without := &store.Session{Capacity: 1, Handlers: []string{"h"}}, &store.Session{Capacity: 1}
	stopped := &store.Session{Handlers: []string{"h"}}
	for name, c := range map[string]struct {
		a, b   *store.Session
		target string
		want   bool
	}{
		"one node has the handler":     {without, with, anyNode, false},
		"only a stopped one has it":    {without, stopped, anyNode, true},
		"no node runs":                 {stopped, stopped, anyNode, false},
		"it is for the one without it": {without, with, "a", true},
	} {
		if got := IsStranded(map[string]*store.Session{"a": c.a, "b": c.b}, &store.Definition{Handler: "h"}, c.target); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
