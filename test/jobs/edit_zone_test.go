package jobs

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

const (
	berlinZone  = "Europe/Berlin"    // 09:00 is 08:00 UTC
	newYorkZone = "America/New_York" // 09:00 is 14:00 UTC
)

// A mover is a job whose owner moves between zones.
type mover struct {
	*rig.Node
	job  chronos.Job
	text string
}

// passUntil lets time pass. Between due times the scheduler is closed, because an idle day takes a second.
func (m *mover) passUntil(end time.Time) {
	for time.Now().Before(end) {
		stop, running := end, m.Status().Running
		if next := m.MustGet("job").State.NextDue; running && next.After(time.Now()) && next.Before(end) {
			stop = next
		}
		if idle := time.Until(stop); idle > time.Hour {
			m.StopFor(idle - time.Minute)
			if m.MustHandle(rig.Succeed); running {
				m.Start()
			}
		}
		time.Sleep(time.Until(stop))
		synctest.Wait()
	}
}

func (m *mover) AdvanceTo(clock string) { m.passUntil(rig.At(clock)) }

// moveTo puts the job with its schedule in a zone, and with another payload.
func (m *mover) moveTo(zone string) {
	m.T.Helper()
	m.job.Schedule, m.job.Payload = chronos.Cron(m.text).In(rig.Zone(zone)), append(m.job.Payload, 'x')
	m.MustPut(m.job)
	synctest.Wait()
}

func (m *mover) restart(down time.Duration) {
	m.StopFor(down)
	m.MustHandle(rig.Succeed)
	m.Start()
}

// wantHistory compares the job's records, as day and time in UTC with the result.
func (m *mover) wantHistory(want ...string) {
	m.T.Helper()
	var got []string
	for _, x := range m.Ledger("job") {
		got = append(got, strings.TrimSpace(fmt.Sprint(x.Due.Format("2 15:04 "), x.Status, " ", x.Reason)))
	}
	rig.WantSame(m.T, "history", got, want)
}

func withMover(t *testing.T, name, text, zone string, job chronos.Job, test func(m *mover)) {
	rig.PassesDays(t)
	t.Run(name, func(t *testing.T) {
		rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
			job.ID, job.Handler = "job", "h"
			m := &mover{Node: r, job: job, text: text}
			m.MustHandle(rig.Succeed)
			m.Start()
			m.moveTo(zone)
			test(m)
		})
	})
}

func TestMoveWestRunsNothingTwice(t *testing.T) {
	for name, then := range map[string]func(m *mover){
		"nothing":  func(*mover) {},
		"edit":     func(m *mover) { m.moveTo(newYorkZone) },
		"restart":  func(m *mover) { m.restart(time.Minute) },
		"and back": func(m *mover) { m.moveTo(berlinZone); m.moveTo("America/Los_Angeles"); m.moveTo(newYorkZone) },
		"rollback": func(m *mover) {
			for _, version := range []uint64{1, 2} {
				_, err := m.Rollback(m.Ctx, "job", version)
				m.Must(err)
			}
		},
		"pause": func(m *mover) {
			m.Must(m.Pause(m.Ctx, "job", ""))
			m.Must(m.Resume(m.Ctx, "job"))
		},
		"pause with an end": func(m *mover) {
			m.Must(m.PauseWith(m.Ctx, "job", chronos.PauseOptions{Until: rig.At("12:00:00")}))
		},
		"versions removed": func(m *mover) {
			m.job.Retention.Versions = 1
			m.moveTo(newYorkZone)
			m.Node.AdvanceTo("12:30:00") // retention needs a running scheduler
			m.moveTo(newYorkZone)
		},
		"restore": func(m *mover) {
			var backup bytes.Buffer
			m.Must(m.Backup(m.Ctx, &backup))
			m.Stop()
			m.Opts.Dir = m.T.TempDir()
			m.Open()
			m.Must(m.Restore(m.Ctx, &backup))
			m.MustHandle(rig.Succeed)
			m.Start()
		},
		"simulate": func(m *mover) {
			sim, err := chronos.Simulate([]chronos.Job{m.MustGet("job")}, time.Now(), rig.At("2 15:00:00"))
			if m.Must(err); sim.Jobs[0].Instants != 1 {
				m.T.Errorf("Simulate predicts %+v", sim.Jobs[0])
			}
		},
	} {
		withMover(t, name, "0 9 * * *", berlinZone, chronos.Job{}, func(m *mover) {
			m.AdvanceTo("10:00:00")
			m.moveTo(newYorkZone)
			then(m)
			m.AdvanceTo("2 15:00:00")
			m.wantHistory("1 08:00 succeeded", "2 14:00 succeeded")
		})
	}
}

func TestMoveEastFollowsMisfirePolicy(t *testing.T) {
	for name, c := range map[string]struct {
		job  chronos.Job
		want string
	}{
		"default": {chronos.Job{}, "succeeded"},
		"skip":    {chronos.Job{Misfire: chronos.MisfireSkip}, "missed catch_up"},
		"window":  {chronos.Job{CatchUpWindow: time.Hour}, "missed window"},
	} {
		withMover(t, name, "0 9 1 * *", newYorkZone, c.job, func(m *mover) {
			m.AdvanceTo("10:00:00")
			m.moveTo(berlinZone)
			m.wantHistory("1 08:00 " + c.want)
		})
		// 09:00 in New York is 15:00 in Berlin, so two occurrences have the same due time.
		withMover(t, name+" at the time of a record", "0 9,15 1 * *", newYorkZone, c.job, func(m *mover) {
			m.AdvanceTo("16:00:00")
			m.moveTo(berlinZone)
			m.wantHistory("1 14:00 succeeded", "1 14:00 "+c.want)
		})
	}
}

func TestMoveKeepsEachOccurrence(t *testing.T) {
	const daily = "0 9 * * *"
	withMover(t, "run is prepared", daily, berlinZone, chronos.Job{MaxRuns: 2}, func(m *mover) {
		m.AdvanceTo("07:59:59.5")
		m.moveTo(newYorkZone)
		m.AdvanceTo("4 00:00:00")
		m.wantHistory("1 08:00 succeeded", "2 14:00 succeeded")
	})
	withMover(t, "new job", daily, "Asia/Tokyo", chronos.Job{}, func(m *mover) {
		m.AdvanceTo("01:00:00")
		m.moveTo(newYorkZone)
		m.AdvanceTo("13:59:59.5")
		m.moveTo(newYorkZone)
		m.AdvanceTo("15:00:00")
		m.wantHistory("1 14:00 succeeded")
	})
	withMover(t, "overdue", daily, berlinZone, chronos.Job{}, func(m *mover) {
		m.AdvanceTo("09:00:00")
		m.StopRun()
		m.AdvanceTo("2 10:00:00")
		m.moveTo(newYorkZone)
		m.Start()
		m.AdvanceTo("2 15:00:00")
		m.wantHistory("1 08:00 succeeded", "2 14:00 succeeded")
	})
	withMover(t, "restart before the late run", "0 9 1 * *", newYorkZone, chronos.Job{}, func(m *mover) {
		m.AdvanceTo("10:00:00")
		m.StopRun()
		m.moveTo(berlinZone)
		m.restart(72 * time.Hour)
		time.Sleep(time.Minute)
		m.wantHistory("1 08:00 succeeded")
	})
	withMover(t, "run waits for its jitter", daily+"; jitter=50m", berlinZone, chronos.Job{}, func(m *mover) {
		m.AdvanceTo("08:00:01")
		m.moveTo(newYorkZone)
		m.Node.AdvanceTo("08:51:00")
		m.AdvanceTo("15:00:00")
		m.wantHistory("1 08:00 succeeded")
	})
	withMover(t, "paused", "0 9,15 1 * *", newYorkZone, chronos.Job{}, func(m *mover) {
		m.AdvanceTo("16:00:00")
		m.Must(m.Pause(m.Ctx, "job", ""))
		m.moveTo(berlinZone)
		m.Must(m.Resume(m.Ctx, "job"))
		m.wantHistory("1 14:00 succeeded", "1 14:00 skipped paused")
	})
	const once = "0 9 1 1 *; until=2000-01-01"
	withMover(t, "only once, west", once, berlinZone, chronos.Job{}, func(m *mover) {
		m.AdvanceTo("10:00:00")
		m.moveTo(newYorkZone)
		m.moveTo(newYorkZone)
		m.AdvanceTo("15:00:00")
		m.wantHistory("1 08:00 succeeded")
	})
	withMover(t, "only once, east", once, newYorkZone, chronos.Job{}, func(m *mover) {
		m.AdvanceTo("10:00:00")
		m.moveTo(berlinZone)
		m.wantHistory("1 08:00 succeeded")
	})
	const mixed = daily + " | 30 */12 * * *"
	withMover(t, "union with other times, west", mixed, "UTC", chronos.Job{}, func(m *mover) {
		m.AdvanceTo("10:00:00")
		m.moveTo("Pacific/Honolulu")
		m.AdvanceTo("23:00:00")
		m.wantHistory("1 00:30 succeeded", "1 09:00 succeeded", "1 10:30 succeeded", "1 22:30 succeeded")
	})
	withMover(t, "union with other times, east", mixed, "UTC", chronos.Job{}, func(m *mover) {
		m.AdvanceTo("08:00:00")
		m.moveTo("Etc/GMT-8")
		m.wantHistory("1 00:30 succeeded", "1 01:00 succeeded")
	})
	withMover(t, "no fixed times", "0 */12 * * *", "UTC", chronos.Job{}, func(m *mover) {
		m.AdvanceTo("13:00:00")
		m.moveTo(newYorkZone)
		m.AdvanceTo("18:00:00")
		m.wantHistory("1 12:00 succeeded", "1 17:00 succeeded")
	})
	withMover(t, "Check", daily, berlinZone, chronos.Job{}, func(m *mover) {
		m.AdvanceTo("10:00:00")
		m.job.Schedule = chronos.Cron("TZ=" + newYorkZone + " " + daily)
		got, _, err := m.Check(m.Ctx, m.job)
		if m.Must(err); !got.State.NextDue.Equal(rig.At("2 14:00:00")) {
			m.T.Errorf("Check says that it is next due at %v", got.State.NextDue)
		}
	})
}

// Whatever moves, edits and stops come between, the job runs as often as if it had stayed.
func TestRandomMovesRunEachOccurrenceOnce(t *testing.T) {
	zones := []string{berlinZone, newYorkZone, "UTC", "Pacific/Kiritimati", "Etc/GMT+12", "Asia/Kathmandu", "Australia/Lord_Howe"}
	schedules := []string{"30 2 * * *", "30 2,8,14 * * *", "30 23 * * * | 30 2 * * *"}
	for i, text := range schedules {
		random := rand.New(rand.NewPCG(testseed.Seed(t), uint64(i)))
		// A stop and a move east can make a run later than the default window allows.
		job := chronos.Job{Misfire: chronos.MisfireAll, CatchUpWindow: 7 * 24 * time.Hour, Overlap: chronos.OverlapAllowAll}
		withMover(t, fmt.Sprint(i), text, "UTC", job, func(m *mover) {
			m.Must(m.Delete(m.Ctx, "job"))
			m.restart(time.Until(time.Date(2000, []time.Month{3, 10}[i%2], 24, 0, 0, 0, 0, time.UTC))) // clocks change soon
			began := time.Now()
			m.moveTo("UTC")
			m.passUntil(began.Add(3 * time.Hour))
			zone := "UTC"
			for range testlong.Size(6, 25) {
				stopped := random.IntN(5) == 0
				if stopped {
					m.StopRun()
				}
				if next := m.MustGet("job").State.NextDue; random.IntN(5) == 0 {
					m.passUntil(next.Add(-time.Second / 2))
				} else {
					m.passUntil(time.Now().Add(time.Duration(random.IntN(20)) * 30 * time.Minute))
				}
				for range 1 + random.IntN(2) {
					if random.IntN(3) > 0 {
						zone = zones[random.IntN(len(zones))]
					}
					m.moveTo(zone)
				}
				if stopped {
					m.Start()
				}
			}
			m.moveTo("UTC")
			m.passUntil(time.Now().Add(27 * time.Hour))
			want := 0
			for range chronos.Cron(text).Between(began, time.Now()) {
				want++
			}
			if got := len(m.Calls()); got != want {
				m.T.Errorf("%s ran %d times, want %d:\n%s", text, got, want, strings.Join(m.LedgerText("job"), "\n"))
			}
		})
	}
}

func TestSkipRunFollowsMove(t *testing.T) {
	for name, c := range map[string]struct {
		text, from, to, at string
		want               []string
	}{
		"west":                    {"0 9 1 * *", berlinZone, newYorkZone, "01:00:00", []string{"1 14:00 skipped request"}},
		"east":                    {"0 9 1 * *", newYorkZone, berlinZone, "10:00:00", []string{"1 08:00 skipped request"}},
		"at the time of a record": {"0 9,15 1 * *", newYorkZone, berlinZone, "16:00:00", []string{"1 14:00 succeeded", "1 14:00 skipped request"}},
	} {
		withMover(t, name, c.text, c.from, chronos.Job{}, func(m *mover) {
			m.AdvanceTo(c.at)
			m.Must(m.SkipRun(m.Ctx, "job", m.MustGet("job").State.NextDue))
			m.moveTo(c.to)
			m.AdvanceTo("2 00:00:00")
			m.wantHistory(c.want...)
		})
	}
}

func TestEveryWayToEditIsAMove(t *testing.T) {
	for name, put := range map[string]func(r *rig.Node, job chronos.Job){
		"PutAll": func(r *rig.Node, job chronos.Job) {
			_, err := r.PutAll(r.Ctx, []chronos.Job{job, {ID: "other", Handler: "h"}})
			r.Must(err)
		},
		"Declare": func(r *rig.Node, job chronos.Job) {
			_, err := r.Declare(r.Ctx, "owner", []chronos.Job{job})
			r.Must(err)
		},
		"Define": func(r *rig.Node, job chronos.Job) {
			job.Handler = ""
			chronos.Define(r.Scheduler, job, func(context.Context, chronos.Execution, struct{}) error { return nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				deploy := func(at, zone string) {
					r.StopFor(time.Until(rig.At(at)))
					r.MustHandle(rig.Succeed)
					put(r, chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Cron(zone + "0 9 * * *; jitter=1m")})
					r.Start()
					time.Sleep(3 * time.Minute)
				}
				deploy("08:59:00", "") // UTC
				deploy("13:59:00", "TZ="+newYorkZone+" ")
				deploy("2 10:00:00", "TZ="+berlinZone+" ")
				(&mover{Node: r}).wantHistory("1 09:00 succeeded", "2 08:00 succeeded")
			})
		})
	}
}

// All replicas put the same move, and the next leader knows of it.
func TestMoveInCluster(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		const east, west = "Asia/Kathmandu", "Asia/Kolkata" // due at 00:00:20 and 00:15:20 UTC
		in := func(id, zone string) chronos.Job {
			return chronos.Job{ID: id, Handler: "h", Schedule: chronos.Cron("20 45 5 * * *").In(rig.Zone(zone))}
		}
		c.MustPut(in("to-west", east), in("to-east", west))
		time.Sleep(time.Until(rig.At("00:00:19.5"))) // the run of to-west is prepared
		var putting sync.WaitGroup
		for _, s := range c.Nodes {
			putting.Go(func() {
				if _, err := s.PutAll(t.Context(), []chronos.Job{in("to-west", west), in("to-east", east)}); err != nil {
					t.Error(err)
				}
			})
		}
		putting.Wait()
		time.Sleep(time.Second)
		c.Close(c.Leader())
		time.Sleep(10 * time.Second)
		for id, next := range map[string]string{"to-west": "2 00:15:20", "to-east": "2 00:00:20"} {
			edited := in(id, map[string]string{"to-west": west, "to-east": east}[id])
			edited.Payload = []byte("x")
			job, err := c.LeaderNode().Put(t.Context(), edited)
			starts := slices.DeleteFunc(c.Starts(), func(s rig.Start) bool { return s.Job != id })
			if err != nil || len(starts) != 1 || !job.State.NextDue.Equal(rig.At(next)) {
				t.Errorf("%s has the starts %v, and is next due at %v (%v)", id, starts, job.State.NextDue, err)
			}
		}
	})
}
