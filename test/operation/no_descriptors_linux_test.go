package operation

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// limitDescriptors lowers the limit of this process until the result is called. The test must not be parallel.
func limitDescriptors(t *testing.T, limit uint64) (lift func()) {
	var old syscall.Rlimit
	if err := errors.Join(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &old), syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: old.Max})); err != nil {
		t.Fatal(err)
	}
	lift = func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &old) }
	t.Cleanup(lift)
	return lift
}

// Without descriptors, writes are refused with the cause, reads continue, and service resumes by itself.
func TestNoDescriptors(t *testing.T) {
	j := &logbook{}
	rig.OnDisk(t, chronos.Options{Logger: j.logger("local")}, func(r *rig.Node) {
		lift := limitDescriptors(t, 0)
		var err error
		stored := 0
		for ; stored < 200; stored++ {
			if _, err = r.Put(r.Ctx, chronos.Job{ID: fmt.Sprint("job-", stored), Handler: "h", Payload: make([]byte, 250<<10)}); err != nil {
				break
			}
			time.Sleep(time.Second)
		}
		if !errors.Is(err, chronos.ErrDiskFull) || !errors.Is(err, syscall.EMFILE) || !strings.HasPrefix(err.Error(), "chronos: out of file descriptors") {
			t.Fatalf("after %d jobs: %v", stored, err)
		}
		r.MustGet("job-0")
		lift()
		r.MustPut(chronos.Job{})
		if s := r.Status(); s.Err != nil || s.DiskFull || len(j.about("cannot create files")) != 1 || len(j.about("files can be created again")) != 1 {
			t.Errorf("afterwards: %+v\n%v", s, j.about(""))
		}
		r.StopFor(time.Second)
		if r.MustGet(fmt.Sprint("job-", stored-1)); r.Status().Recovered != "" {
			t.Errorf("the next start has repaired %s", r.Status().Recovered)
		}
	})
}

// At whichever file the descriptors run out, a start does not take that for damage.
func TestStartWithFewDescriptors(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		r.Stop()
		open, err := os.ReadDir("/proc/self/fd")
		r.Must(err)
		for limit := uint64(0); ; limit++ {
			if limit > uint64(len(open))+50 {
				t.Fatal("each failed start makes the next need more descriptors")
			}
			lift := limitDescriptors(t, limit)
			s, err := rig.New(t, r.Opts)
			lift()
			if err == nil {
				r.Scheduler = s
				break
			}
			if errors.Is(err, chronos.ErrCorrupt) || !strings.Contains(err.Error(), syscall.EMFILE.Error()) {
				t.Fatalf("with %d: %v", limit, err)
			}
		}
		if r.MustGet("job"); r.Status().Recovered != "" {
			t.Errorf("the start has repaired %s", r.Status().Recovered)
		}
		r.Must(r.Close())
	})
}
