package operation

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

const twoMonths = 60 * 24 * time.Hour

var (
	aYear  = chronos.Retention{Age: 365 * 24 * time.Hour}
	aMonth = chronos.Retention{Age: 30 * 24 * time.Hour}
)

// welcome enqueues an item with a key, and cancels it, so that only retention decides how long the key lasts. It reports
// whether the key was known.
func welcome(t *testing.T, s *chronos.Scheduler) (isKnown bool) {
	t.Helper()
	if _, err := s.Put(t.Context(), chronos.Job{ID: "mail", Handler: "absent"}); err != nil {
		t.Fatal(err)
	}
	x, err := s.Trigger(t.Context(), "mail", chronos.TriggerRequest{Key: "ann"})
	if err == nil && !x.Duplicate {
		err = s.Cancel(t.Context(), x.ID)
	}
	if err != nil {
		t.Fatal(err)
	}
	return x.Duplicate
}

func wantKey(r *rig.Node, want bool) {
	r.T.Helper()
	r.Start()
	time.Sleep(2 * time.Minute)
	if got := welcome(r.T, r.Scheduler); got != want {
		r.T.Errorf("the key is known: %t", got)
	}
}

func TestZeroRetentionKeepsWhatTheDirectoryKept(t *testing.T) {
	for name, c := range map[string]struct {
		lives []chronos.Retention // the last one runs, two months later
		keeps bool
	}{
		"the default":         {[]chronos.Retention{{}, {}}, false},
		"a command":           {[]chronos.Retention{aYear, {}}, true},
		"two commands":        {[]chronos.Retention{aYear, {}, {}}, true},
		"no limit":            {[]chronos.Retention{{Age: -1}, {}}, true},
		"another field":       {[]chronos.Retention{aYear, {Count: 5000}, {Count: 5}}, true},
		"a shorter age":       {[]chronos.Retention{aYear, aMonth}, false},
		"after a shorter age": {[]chronos.Retention{aYear, aMonth, {}}, false},
	} {
		for _, format := range []uint32{9, 10} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				rig.StoreOldFormat(t, format)
				rig.OnDisk(t, chronos.Options{Retention: c.lives[0]}, func(r *rig.Node) {
					welcome(r.T, r.Scheduler)
					for _, r.Opts.Retention = range c.lives[1:] {
						r.StopFor(twoMonths)
					}
					wantKey(r, c.keeps)
				})
			})
		}
	}
}

func TestZeroRetentionKeepsAtLeastTheDefault(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{Retention: chronos.Retention{Age: time.Hour}}, func(r *rig.Node) {
		welcome(r.T, r.Scheduler)
		r.Opts.Retention = chronos.Retention{}
		r.StopFor(24 * time.Hour)
		wantKey(r, true)
	})
}

func TestZeroRetentionKeepsTheCount(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{Retention: chronos.Retention{Count: -1}}, func(r *rig.Node) {
		r.Opts.Retention = chronos.Retention{}
		r.StopFor(time.Second)
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "job", Parallel: 100})
		_, err := r.TriggerAll(r.Ctx, "job", make([]chronos.TriggerRequest, 1200))
		r.Must(err)
		r.Start()
		time.Sleep(2 * time.Minute)
		wantCount(r.T, "records", r.CountRecords("job"), 1200)
	})
}

func TestRetentionComesWithABackup(t *testing.T) {
	for name, c := range map[string]struct {
		restorer chronos.Retention
		keeps    bool
	}{"no value": {chronos.Retention{}, true}, "a shorter age": {chronos.Retention{Age: twoMonths / 6 * 4}, false}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			upgrade := rig.StoreOldFormat(t, 9)
			rig.OnDisk(t, chronos.Options{Retention: aYear}, func(r *rig.Node) {
				welcome(r.T, r.Scheduler)
				upgrade()
				r.Opts.Retention = chronos.Retention{}
				r.StopFor(time.Second)
				r.StopFor(7*24*time.Hour - time.Minute)
				time.Sleep(62 * time.Minute) // the level rises, and the limit goes from the notes to the state
				var file bytes.Buffer
				r.Must(r.Backup(r.Ctx, &file))
				r.Opts.Dir, r.Opts.Retention = r.T.TempDir(), c.restorer
				r.StopFor(time.Second)
				r.Must(r.Restore(r.Ctx, &file))
				r.Opts.Retention = chronos.Retention{}
				r.StopFor(twoMonths)
				wantKey(r, c.keeps)
			})
		})
	}
}

func TestLeaderWithoutRetentionKeepsThatOfTheCluster(t *testing.T) {
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		service := c.Follower()
		c.Close(service)
		c.Change = func(o *chronos.Options) { o.Retention = aYear }
		c.Open(service)
		c.Change = nil
		welcome(t, c.Nodes[service])
		c.CloseAll()
		time.Sleep(twoMonths)
		c.Open(slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return name == service })...)
		c.Run(c.Leader())
		time.Sleep(70 * time.Second)
		if !welcome(t, c.LeaderNode()) {
			t.Error("the key is gone")
		}
	})
}
