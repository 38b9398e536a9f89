package storage

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
)

// A node whose directory is to be left behind leaves all of it, also when it was
// killed half-way.
func TestQuarantineDiverged(t *testing.T) {
	dir := t.TempDir()
	cfg := &Config{Dir: dir, Cluster: &Cluster{}}
	r := &recovery{cfg: cfg, log: slog.New(slog.DiscardHandler)}
	if err := r.quarantineDiverged(); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "snapshots"), 0o700); err != nil {
		t.Fatal(err) // raft.db and state had been moved before the kill
	}
	if err := MarkDiverged(dir, "why"); err != nil {
		t.Fatal(err)
	}
	alone := &recovery{cfg: &Config{Dir: dir}, log: r.log}
	if err := alone.quarantineDiverged(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "snapshots")); err != nil {
		t.Errorf("without a cluster nothing is left behind: %v", err)
	}
	for range 2 {
		if err := r.quarantineDiverged(); err != nil {
			t.Fatal(err)
		}
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 1 || left[0].Name() != "quarantine" {
		t.Errorf("left: %v, %v", left, err)
	}
}
