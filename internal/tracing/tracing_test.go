package tracing

import (
	"context"
	"strings"
	"testing"
)

// A trace context is stored as it is, or with as many whole entries of its state as fit.
func FuzzOfCall(f *testing.F) {
	f.Add("00-1-2-01", "a=1,b=2")
	f.Add("", "a=1")
	f.Add(strings.Repeat("0", MaxBytes+1), "")
	f.Add("00-1-2-01", strings.Repeat("x", MaxBytes)+",b=2")
	f.Add("00-1-2-01", strings.Repeat("x", MaxBytes+1))
	f.Add("00-1-2-01", strings.Repeat("vendor=value,", 60))
	SetReader(OfTrigger)
	f.Fuzz(func(t *testing.T, parent, state string) {
		var want Context
		if parent != "" && len(parent) <= MaxBytes {
			entries := strings.Split(state, ",")
			for len(strings.Join(entries, ",")) > MaxBytes {
				entries = entries[:len(entries)-1]
			}
			want = Context{parent, strings.Join(entries, ",")}
		}
		if got := OfCall(WithTrigger(context.Background(), Context{parent, state})); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
