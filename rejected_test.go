package chronos_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// TestClusterRejectedFire: a job whose fires cannot be carried out, because a key would be too long, is
// named in the leader's status, with the reason. Other jobs go on, and calls for it say ErrRejected.
func TestClusterRejectedFire(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		long := strings.Repeat("x", 4_060) // no call takes such an ID
		c.MustPut(chronos.Job{ID: "other", Handler: "h", Schedule: chronos.Every(time.Second)})
		lead := c.LeaderNode()
		if err := chronos.PutUnchecked(t.Context(), lead, long, "nobody has it"); err != nil {
			t.Fatal(err)
		}
		if err := chronos.TriggerUnchecked(t.Context(), lead, long); !errors.Is(err, chronos.ErrRejected) || !strings.Contains(err.Error(), "at most") {
			t.Errorf("a trigger: %.300v", err)
		}
		time.Sleep(5 * time.Second)
		st := lead.Status()
		if why := st.Trouble[long]; st.Err != nil || len(st.Trouble) != 1 || !strings.Contains(why, "at most") {
			t.Errorf("%v, in trouble: %.300v", st.Err, st.Trouble)
		}
		if n := len(c.Starts()); n < 4 {
			t.Errorf("the other job ran %d times in 5 s", n)
		}
		if err := lead.Delete(t.Context(), "other"); err != nil {
			t.Error(err)
		}
	})
}
