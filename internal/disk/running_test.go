package disk

import "testing"

// FuzzRunning: the mark of a running process reads back, unless one of its bytes has changed.
func FuzzRunning(f *testing.F) {
	f.Add("12@3.4", "log", `a "node"`, uint(2))
	f.Fuzz(func(t *testing.T, identity, logID, nodeID string, at uint) {
		want := Running{logID, nodeID, at%2 == 0, identity}
		text := []byte(want.encode())
		if got, ok := parseRunning(string(text)); !ok || got != want {
			t.Fatalf("%s gives %v, %v", text, got, ok)
		}
		text[at%uint(len(text))] ^= 1
		if _, ok := parseRunning(string(text)); ok {
			t.Fatalf("%s is accepted", text)
		}
	})
}
