package machine

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// versionsOf reads the versions of a job, and compares the list with what Version returns for each.
func versionsOf(t *testing.T, st *store.Store, job string) (out []*store.Version) {
	t.Helper()
	err := st.View(func(r *store.Reader) error {
		return r.Versions(job, 0, func(n uint64, v *store.Version) (bool, error) {
			one, err := r.Version(job, n)
			if !proto.Equal(one, v) {
				t.Errorf("version %d of %s is listed as %v, and read as %v", n, job, v, one)
			}
			out = append(out, v)
			return true, err
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestFirstVersion: a job has the same versions at every feature level, and after each step. From level
// 4 on, version 1 has no record of its own until the job is edited or deleted.
func TestFirstVersion(t *testing.T) {
	large := bytes.Repeat([]byte("p"), command.MaxImplicitVersionSize)
	for name, payload := range map[string][]byte{"small": []byte("p"), "large": large} {
		for _, end := range []string{"edit", "delete"} {
			t.Run(name+" "+end, func(t *testing.T) {
				var at [2]*scenario
				for i, level := range []uint32{level3, level4} {
					at[i] = newScenario(t, 1)
					at[i].entry(&command.Command{Now: at[i].now, Body: &command.Command_Raise{Raise: &command.Raise{Level: level}}})
				}
				both := func(c *command.Command) (versions []*store.Version) {
					t.Helper()
					for i, s := range at {
						c := proto.CloneOf(c)
						c.Actor, c.Note = "ada", "why"
						if res := s.entry(c)[0]; res.Code != command.Code_CODE_OK {
							t.Fatal(res)
						}
						got := versionsOf(t, s.f.st, "j")
						if i == 0 {
							versions = got
						} else if len(got) != len(versions) {
							t.Fatalf("%d versions at level 4, %d at level 3", len(got), len(versions))
						}
						for n := range got {
							if !proto.Equal(got[n], versions[n]) {
								t.Errorf("version %d is %v at level 4, %v at level 3", n+1, got[n], versions[n])
							}
						}
						if err := s.f.st.Verify(t.Context()); err != nil {
							t.Error(err)
						}
					}
					return versions
				}
				records := func(s *scenario) (n int) {
					for key := range dump(t, s.f.st) {
						if len(key) > 9 && key[:9] == "versions/" {
							n++
						}
					}
					return n
				}
				def := &store.Definition{Handler: "h", Payload: payload}
				now := at[0].now
				if got := both(&command.Command{Now: now, Body: &command.Command_Put{Put: &command.Put{Job: "j", Definition: def}}}); len(got) != 1 || got[0].Actor != "ada" || got[0].At != now {
					t.Fatalf("the new job has versions %v", got)
				}
				want := 0
				if name == "large" {
					want = 1
				}
				if a, b := records(at[0]), records(at[1]); a != 1 || b != want {
					t.Errorf("%d records of versions at level 3, %d at level 4, not 1 and %d", a, b, want)
				}
				next := &command.Command{Now: now + 1, Body: &command.Command_Delete{Delete: &command.Delete{Job: "j"}}}
				if end == "edit" {
					next.Body = &command.Command_Put{Put: &command.Put{Job: "j", BaseVersion: 1, Definition: &store.Definition{Handler: "other"}}}
				}
				if got := both(next); len(got) != 2 || !proto.Equal(got[0].Definition, def) || got[1].Deleted != (end == "delete") {
					t.Fatalf("after the %s, the job has versions %v", end, got)
				}
				if a, b := records(at[0]), records(at[1]); a != 2 || b != 2 {
					t.Errorf("%d and %d records of versions after the %s", a, b, end)
				}
			})
		}
	}
}
