package disk

import (
	"path/filepath"
	"testing"
)

func TestFloorIsLentOnlyIfChronosFillsTheVolume(t *testing.T) {
	const total = 1 << 20 // its floor is 512 KiB
	for name, c := range map[string]struct {
		own, free int64
		want      bool
	}{
		"own files":       {own: 600 << 10, free: 400 << 10, want: true},
		"files of others": {own: 200 << 10, free: 400 << 10},
		"beyond the loan": {own: 700 << 10, free: 300 << 10},
	} {
		dir := t.TempDir()
		if err := createReserve(filepath.Join(dir, logName), c.own); err != nil {
			t.Fatal(err)
		}
		g, err := NewGuard(dir, GuardOptions{Free: func(string) (uint64, uint64, error) { return uint64(c.free), total, nil }})
		if err != nil {
			t.Fatal(err)
		}
		if write, room := g.Check(), g.CheckRoom(1); (write == nil) != c.want || (room == nil) != c.want {
			t.Errorf("%s: %v; %v", name, write, room)
		}
	}
}
