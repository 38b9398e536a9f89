package store

import "testing"

// The history has an attempt only when that has ended, but its first step already keeps the payload.
func TestFirstAttemptKeepsItsPayloadUntilItFails(t *testing.T) {
	x := &Execution{Status: Status_STATUS_PENDING, Attempts: 1, PayloadKept: true}
	if MayRenewPayload(x) {
		t.Error("an edit reaches an attempt that is under way")
	}
	x.History = []*Attempt{{Number: 1, Status: Status_STATUS_FAILED}}
	if !MayRenewPayload(x) {
		t.Error("no edit reaches the retry")
	}
}
