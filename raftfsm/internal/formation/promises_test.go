package formation

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// willing returns a node that has found nothing against a formation, with the promises in dir.
func willing(t testing.TB, dir string) *Finder {
	log := slog.New(slog.DiscardHandler)
	f := New(Config{
		Node: "a", Dir: dir, Replicas: 3, Logger: log, Mesh: mesh.New(mesh.Config{Node: "a", Logger: log}, nil),
		Identity: func() string { return "" }, Members: func() ([]string, bool) { return nil, false },
	})
	var err error
	if f.promises, err = readPromises(dir); err != nil {
		t.Fatal(err)
	}
	f.stage, f.answeredAt, f.foundSelfAt = Empty, time.Now().Add(-time.Hour), time.Now().Add(-time.Hour)
	return f
}

func TestPromisesSurviveARestart(t *testing.T) {
	dir := t.TempDir()
	vote := func(f *Finder, q question, want bool) answer {
		t.Helper()
		a, err := f.vote(q)
		if err != nil || a.Granted != want {
			t.Fatalf("%+v: granted is %t, %v", q, a.Granted, err)
		}
		return a
	}
	first := vote(willing(t, dir), question{Prepare: &ballot{2, "x"}}, true)
	vote(willing(t, dir), question{Prepare: &ballot{2, "x"}}, false)
	vote(willing(t, dir), question{Accept: &proposal{ballot{1, "y"}, Plan{Identity: "late"}}}, false)
	vote(willing(t, dir), question{Accept: &proposal{ballot{2, "x"}, Plan{Identity: "agreed"}}}, true)
	later := vote(willing(t, dir), question{Prepare: &ballot{3, "y"}}, true)
	if p := later.Promises; p.Accepted.Plan.Identity != "agreed" || p.Directory != first.Promises.Directory {
		t.Errorf("a later proposer learns %+v", p)
	}
	joining := willing(t, dir)
	joining.SetStage(Joining)
	vote(joining, question{Prepare: &ballot{4, "y"}}, false)
}

// A founder that has lost its log must not found again, and damaged promises must not count as none.
func TestPromisesOnDisk(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if _, err := willing(t, dir).vote(question{Prepare: &ballot{2, "x"}}); err != nil {
		t.Fatal(err)
	}
	inMemory := willing(t, "")
	if a, err := inMemory.vote(question{Prepare: &ballot{1, "y"}}); !a.Granted || errors.Join(err, DropPromises("")) != nil {
		t.Errorf("a node in memory: %+v, %v", a, err)
	}
	if p, err := readPromises(dir); p.Promised.Round != 2 || err != nil {
		t.Errorf("next to a node in memory: %+v, %v", p, err)
	}
	if err := errors.Join(DropPromises(dir), DropPromises(dir)); err != nil || willing(t, dir).promises.Promised.Round != 0 {
		t.Errorf("they are not dropped: %v", err)
	}
	if a, err := willing(t, filepath.Join(dir, "missing")).vote(question{Prepare: &ballot{1, "x"}}); a.Granted || err == nil {
		t.Errorf("a promise that is not on disk: %+v, %v", a, err)
	}
	if err := os.WriteFile(promisesFile, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := New(Config{Dir: dir}).Await(t.Context()); !errors.As(err, new(*storage.DamageError)) {
		t.Errorf("with damaged promises: %v", err)
	}
}

func FuzzAnswer(f *testing.F) {
	f.Add([]byte(`{"from":{"node":"b","stage":"member"},"to":"a:1","prepare":{"round":1}}`))
	f.Add([]byte(`{"accept":{"plan":{"founders":[null]}}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if out, err := willing(t, "").Answer(text); err == nil && json.Unmarshal(out, &answer{}) != nil {
			t.Errorf("%q is answered with %q", text, out)
		}
	})
}
