package agent

import "testing"

// The result of an attempt has its last progress, even if that was taken for a command that failed.
func TestProgressWithResult(t *testing.T) {
	var p progress
	if got := p.takeLast(1); got != nil {
		t.Errorf("nothing was reported, and the result has %v", got)
	}
	if !p.set(1, 10) || p.set(7, 10) {
		t.Error("only the first of several values has to wake the node")
	}
	if got := p.takeNew(2); got.GetDone() != 7 || p.takeNew(3) != nil {
		t.Errorf("the command has %v, or a second one has it again", got)
	}
	if got := p.takeLast(4); got.GetDone() != 7 || got.GetTotal() != 10 || got.GetAt() != 2 {
		t.Errorf("the result has %v", got)
	}
}
