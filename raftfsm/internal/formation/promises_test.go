package formation

import (
	"encoding/json"
	"log/slog"
	"testing"
	"time"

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

func FuzzAnswer(f *testing.F) {
	f.Add([]byte(`{"from":{"node":"b","stage":"member"},"to":"a:1","prepare":{"round":1}}`))
	f.Add([]byte(`{"accept":{"plan":{"founders":[null]}}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if out, err := willing(t, "").Answer(text); err == nil && json.Unmarshal(out, &answer{}) != nil {
			t.Errorf("%q is answered with %q", text, out)
		}
	})
}
