package billing

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

const customers = 50

// year is a billing service to which something happens around the first of each month.
type year struct {
	*program
	rnd        *rand.Rand
	bankIsDown atomic.Bool
}

// An operator who does only what the findings say, and not every month, gets each bill paid exactly once.
func TestYearOfBills(t *testing.T) {
	job := chronos.Job{
		Parallel: 5, Misfire: chronos.MisfireAll, CatchUpWindow: time.Hour, PauseAfterFailures: 3,
		Retry: chronos.Retry{MaxAttempts: 2}, Retention: chronos.Retention{Age: 45 * day, Count: 10},
	}
	for n := range testlong.Size[uint64](1, 5) {
		y := &year{rnd: rand.New(rand.NewPCG(testseed.Seed(t), n))}
		inProgram(t, job, y.charge, func(p *program) {
			y.program = p
			y.play()
		})
	}
}

func (y *year) charge(ctx context.Context, x chronos.Execution) error {
	if y.bankIsDown.Load() {
		return rig.ErrBoom
	}
	return rig.Busy(time.Minute)(ctx, x)
}

func (y *year) play() {
	for i := range customers {
		y.edit(i)
	}
	mishaps := []func(){y.pause, y.bankFails, y.outage, y.kill, func() { y.rollBack(y.aWhile()) }}
	for month, first := range y.rnd.Perm(12) {
		begins := rig.Epoch.AddDate(0, month, 0)
		y.skipTo(begins.Add(8 * time.Hour))
		pass(time.Until(begins.Add(9*time.Hour + time.Duration(y.rnd.IntN(240)-120)*time.Second)))
		mishaps[first%len(mishaps)]()
		mishaps[y.rnd.IntN(len(mishaps))]()
		pass(3 * time.Hour)
		y.skipTo(begins.Add(10 * day))
		for range 10 {
			y.edit(y.rnd.IntN(customers))
		}
		if month%2 == 1 || y.rnd.IntN(2) == 0 {
			y.repair()
		}
	}
	y.checkBills()
}

// skipTo saves simulating the days on which nothing is due.
func (y *year) skipTo(at time.Time) {
	y.StopFor(time.Until(at))
	y.start(true)
}

func (y *year) edit(i int) {
	y.of(customer(i)).schedule(chronos.Cron(fmt.Sprintf("0 %d 1 * *", 9+y.rnd.IntN(3))), fmt.Sprint(i))
}

func (y *year) aWhile() time.Duration {
	return []time.Duration{15 * time.Minute, 90 * time.Minute, 6 * time.Hour}[y.rnd.IntN(3)]
}

func (y *year) pause() {
	y.Must(y.PauseWith(y.Ctx, "job", chronos.PauseOptions{HoldAll: y.rnd.IntN(2) == 0}))
	pass(y.aWhile())
	if y.rnd.IntN(2) == 0 { // or it is forgotten
		y.Must(y.Resume(y.Ctx, "job"))
	}
}

func (y *year) bankFails() {
	y.bankIsDown.Store(true)
	pass(y.aWhile())
	y.bankIsDown.Store(false)
}

func (y *year) outage() {
	y.StopFor(y.aWhile())
	y.start(true)
}

// kill continues with the files as they are now. What the old process still completes has not happened.
func (y *year) kill() {
	pass(150 * time.Second)
	y.Must(y.Sync(y.Ctx))
	charged := len(y.successes)
	next := y.Crash()
	y.Stop()
	y.successes = y.successes[:charged]
	y.Node = next
	y.start(true)
}

func (y *year) repair() {
	for range 10 {
		found, err := y.Findings(y.Ctx)
		y.Must(err)
		if len(found) == 0 {
			return
		}
		y.follow(found[0])
		pass(time.Hour)
	}
	y.T.Fatal("the repairs do not end the findings")
}

// follow does what the first command in a repair does.
func (y *year) follow(f chronos.Finding) {
	_, command, _ := strings.Cut(f.Repair, "chronos ")
	command, _, _ = strings.Cut(command, ";")
	command, isOwed := strings.CutSuffix(command, " --owed")
	switch command {
	case "resume job":
		y.Must(y.Resume(y.Ctx, "job"))
	case "redrive job --all":
		y.must(y.RedriveAll(y.Ctx, chronos.Query{Job: "job", Stage: chronos.StageFailed, Owed: isOwed}))
	case "redrive job --all --never-ran":
		q := neverRan
		q.Owed = isOwed
		y.must(y.RedriveAll(y.Ctx, q))
	case "redrive " + f.Subject.Execution:
		y.must(y.Redrive(y.Ctx, f.Subject.Execution))
	default:
		y.T.Fatalf("no repair for %+v", f)
	}
}

func (y *year) checkBills() {
	bills := map[string]int{}
	for _, x := range y.successes {
		bills[fmt.Sprintln(x.Group, string(x.Payload), x.Due.UTC().Month())]++
	}
	for i := range customers {
		for month := time.January; month <= time.December; month++ {
			if n := bills[fmt.Sprintln(customer(i), i, month)]; n != 1 {
				y.T.Fatalf("%s has %d bills for %s", customer(i), n, month)
			}
		}
	}
}
