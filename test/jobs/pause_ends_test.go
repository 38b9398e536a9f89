package jobs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// playPauses pauses the job for each word of a script, such as "ann:2" for two hours, ":2" without an actor, and "ann"
// without an end. The word "fail" lets the job fail.
func playPauses(r *rig.Node, script string, inBulk bool) {
	for word := range strings.FieldsSeq(script) {
		if word == "fail" {
			r.MustTrigger("job", chronos.TriggerRequest{})
			time.Sleep(time.Second)
			continue
		}
		actor, hours, _ := strings.Cut(word, ":")
		ctx, o := chronos.WithActor(r.Ctx, actor), chronos.PauseOptions{Note: "of " + actor}
		if hours != "" {
			o.Until = rig.At("0" + hours + ":00:00")
		}
		if !inBulk {
			r.Must(r.PauseWith(ctx, "job", o))
			continue
		}
		_, err := r.PauseAllWith(ctx, nil, o)
		r.Must(err)
	}
}

func TestLongestPauseCounts(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"ann ann:1":               "ann:1",
		"ann:2 ann:1":             "ann:1",
		"ann:1 bob:2":             "bob:2",
		"ann:1 bob":               "bob",
		":1 :2":                   ":2",
		"ann bob:1":               "ann",
		"ann :1":                  "ann",
		"ann:2 bob:1":             "ann:2",
		": :1":                    "",
		":2 :1":                   ":2",
		"ann bob ann:1":           "bob",
		"ann:2 bob:2 ann:1":       "bob:2",
		"ann bob:2 ann:1":         "bob:2",
		"ann bob:2 ann:1 bob:1":   "bob:1",
		"ann bob:2 bob:1 ann:1":   "ann:1",
		"fail ann:1":              "chronos",
		"fail chronos:1":          "chronos",
		"fail ann ann:1":          "chronos",
		"ann fail ann:1":          "chronos",
		"ann:2 fail ann:1":        "chronos",
		"a b c d e f g h i j:1 a": "a",
	} {
		for _, inBulk := range []bool{false, true} {
			t.Run(fmt.Sprint(script, " ", inBulk), func(t *testing.T) {
				rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
					r.MustHandle(rig.Fail)
					r.MustPut(chronos.Job{PauseOnFailure: true})
					r.Start()
					playPauses(r, script, inBulk)
					st := r.MustGet("job").State
					got := st.PausedBy
					if !st.PausedUntil.IsZero() {
						got += fmt.Sprint(":", st.PausedUntil.UTC().Hour())
					}
					if isAnothers := got != "chronos" && st.PauseNote != "of "+st.PausedBy; !st.Paused || got != want || isAnothers {
						r.T.Errorf("paused by %q with the note %q, want %q", got, st.PauseNote, want)
					}
				})
			})
		}
	}
}

func TestResumeEndsAllPauses(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.Start()
		playPauses(r, "ann bob:3", false)
		r.Must(r.PauseWith(r.Ctx, "job", chronos.PauseOptions{Until: rig.At("00:01:00"), HoldAll: true}))
		r.AdvanceTo("00:02:00")
		if st := r.MustGet("job").State; !st.HoldsAll || st.PausedBy != "ann" {
			r.T.Errorf("after the shortest pause, the state is %+v", st)
		}
		r.Must(r.Resume(r.Ctx, "job"))
		playPauses(r, "eve:1", false)
		r.AdvanceTo("01:00:01")
		if r.MustGet("job").State.Paused {
			r.T.Error("a pause has outlasted Resume")
		}
	})
}

// A job remembers only some actors, and must not forget the one whom its state names.
func TestFirstOfManyActorsCanShortenItsPause(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		pause := func(actor int, until string) {
			r.Must(r.PauseWith(chronos.WithActor(r.Ctx, fmt.Sprint("actor ", actor)), "job", chronos.PauseOptions{Until: rig.At(until)}))
		}
		for actor := range 12 {
			pause(actor, "02:00:00")
		}
		pause(0, "01:00:00")
		if state := r.MustGet("job").State; state.PausedBy != "actor 1" || !state.PausedUntil.Equal(rig.At("02:00:00")) {
			t.Errorf("the job is paused by %q until %v", state.PausedBy, state.PausedUntil)
		}
	})
}
