package main

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var eachMinute = chronos.Job{Schedule: chronos.Cron("* * * * *"), Misfire: chronos.MisfireAll}

// pauseFor pauses a job or group for some minutes, and returns the redrive that the resume prints.
func (b *bank) pauseFor(what string, minutes int) string {
	b.t.Helper()
	time.Sleep(time.Second)
	b.says(exitDone, "pause "+what)
	time.Sleep(time.Duration(minutes) * time.Minute)
	return b.printedRedrives("resume "+what, 1)[0]
}

func (w *terminal) printedRedrives(line string, want int) []string {
	w.t.Helper()
	out := w.want(exitDone, strings.Fields(line)...)
	found := regexp.MustCompile(`redrive .*`).FindAllString(out, -1)
	if len(found) != want {
		w.t.Fatalf("chronos %s: %s", line, out)
	}
	return found
}

func TestNeverRanCountsDueTimes(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip owed work
	for verb, result := range map[string]string{"redrive --wait": "5 runs succeeded", "dismiss": "5 runs are dismissed"} {
		inBank(t, eachMinute, func(_ *testing.T, b *bank) {
			b.mended = true
			b.pauseFor("book", 5)
			b.says(exitDone, "runs book --never-ran --owed", "skipped")
			b.says(exitDone, "redrive book --all", "no run")
			b.says(exitDone, verb+" book --all --owed", "no run")
			b.says(exitDone, verb+" book --all --owed --origin trigger --status skipped --status missed", "no run")
			b.says(exitUsage, verb+" book --all --never-ran --status failed", "--never-ran")
			b.says(exitDone, "redrive book --all --status skipped", "0 runs are redriven", "--never-ran")
			line := verb + " book --all --never-ran --owed"
			b.says(exitDone, line+" --dry-run", "5 runs are selected")
			b.says(exitDone, line, result)
			b.says(exitDone, line, "!"+result)
			b.says(exitDone, "status", "Nothing needs attention")
		})
	}
}

func TestNeverRanRangeByItsID(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip owed work
	inBank(t, eachMinute, func(_ *testing.T, b *bank) {
		b.pauseFor("book", 3)
		id := b.newestID()
		b.says(exitDone, "why "+id, "chronos redrive "+id)
		b.says(exitBad, "redrive --wait "+id, "3 of 3 did not succeed")
	})
}

func (b *bank) newestID() string {
	return regexp.MustCompile(`book:\S+`).FindString(b.want(exitDone, "runs", "book", "-v"))
}

func TestFailureOfACustomerWhoHasLeft(t *testing.T) {
	inBank(t, chronos.Job{}, func(_ *testing.T, b *bank) {
		b.subscribe("ann", "* * * * *")
		time.Sleep(61 * time.Second)
		b.says(exitDone, "unschedule book --group ann")
		b.says(exitDone, "redrive book --all --dry-run", "0 runs are selected", "1 run is left out")
		b.says(exitDone, "dismiss book --all --owed --dry-run", "0 runs are selected")
		b.says(exitDone, "dismiss book --all --dry-run", "1 run is selected")
		b.says(exitBad, "redrive --wait "+b.newestID(), "the bank is down")
	})
}

// Pauses without a run between them share one record.
func TestResumeNamesOnlyItsOwnPause(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip owed work
	inBank(t, eachMinute, func(_ *testing.T, b *bank) {
		b.mended = true
		first := b.pauseFor("book", 2)
		second := b.pauseFor("book", 3)
		b.pauseFor("book", 4)
		b.says(exitDone, second+" --dry-run", "3 runs are selected")
		b.says(exitDone, strings.Replace(second, "redrive", "dismiss", 1)+" --dry-run", "0 runs are selected", "3 runs are left out")
		b.says(exitDone, second+" --wait", "3 runs succeeded")
		b.says(exitDone, first+" --wait", "2 runs succeeded")
	})
}

func TestResumeNamesOnlyItsOwnHoliday(t *testing.T) {
	inBank(t, chronos.Job{Misfire: chronos.MisfireAll}, func(_ *testing.T, b *bank) {
		b.mended = true
		b.subscribe("ann", "* * * * *")
		first := b.pauseFor("book --group ann", 2)
		second := b.pauseFor("book --group ann", 3)
		b.says(exitDone, "pause book --group ann")
		time.Sleep(4 * time.Minute)
		b.says(exitDone, "resume book --group ann", "skipped 4 runs, which need not run later")
		b.says(exitDone, "status", "Nothing needs attention")
		b.says(exitDone, "redrive book --all --never-ran --dry-run", "0 runs are selected")
		b.says(exitDone, strings.Replace(second, "redrive", "why", 1), "It need not run later", "!chronos redrive")
		b.says(exitDone, second+" --wait", "3 runs succeeded")
		b.says(exitDone, first+" --wait", "2 runs succeeded")
	})
}

func TestResumeAfterAFailureNamesOwedRuns(t *testing.T) {
	inBank(t, chronos.Job{Misfire: chronos.MisfireAll, PauseGroupOnFailure: true}, func(_ *testing.T, b *bank) {
		b.subscribe("ann", "* * * * *")
		time.Sleep(3*time.Minute + time.Second)
		b.says(exitDone, b.printedRedrives("resume book --group ann", 1)[0]+" --dry-run", "2 runs are selected")
	})
}

func TestPrintedDismissalOfSchedulesWithoutRuns(t *testing.T) {
	for _, customers := range [][]string{{"ann"}, {"ann", "bob"}} {
		inBank(t, chronos.Job{MaxRuns: 1}, func(_ *testing.T, b *bank) {
			b.mended = true
			for _, name := range customers {
				b.subscribe(name, "* * * * *")
				time.Sleep(61 * time.Second)
				b.subscribe(name, "0 * * * *")
			}
			b.says(exitDone, "why book --group ann", "MaxRuns")
			found, err := b.r.Findings(b.r.Ctx)
			b.r.Must(err)
			_, line, _ := strings.Cut(found[0].Repair, "chronos ")
			b.says(exitDone, line)
			b.says(exitDone, "status", "Nothing needs attention")
		})
	}
}

func TestResumeOfAFollower(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip owed work
	for each, want := range map[bool]string{true: "3", false: "1"} {
		inBank(t, chronos.Job{Follow: chronos.Follow{Job: "export", Each: each}}, func(_ *testing.T, b *bank) {
			b.r.MustHandle(rig.Succeed)
			b.r.MustPut(chronos.Job{ID: "export", Schedule: eachMinute.Schedule})
			line := b.pauseFor("book", 3)
			b.says(exitDone, line+" --dry-run", "Dry run: "+want)
			b.says(exitBad, line+" --wait", want+" of "+want+" did not succeed")
		})
	}
}

func TestResumeAfterHoldNamesWhatItHasSkipped(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for n := range 5 {
			r.MustPut(chronos.Job{ID: fmt.Sprint("bill-", n), Schedule: eachMinute.Schedule, Misfire: chronos.MisfireAll})
		}
		var file bytes.Buffer
		r.Must(r.Backup(r.Ctx, &file))
		r.StopFor(150 * time.Second)
		r.Must(r.RestoreWith(r.Ctx, &file, chronos.RestoreOptions{CarryOn: true, Hold: true}))
		r.MustHandle(rig.Succeed)
		r.Start()
		time.Sleep(time.Minute)
		w := terminalOf(r.T, r.Scheduler)
		w.says(exitDone, w.printedRedrives("resume --all", 1)[0]+" --wait", "15 runs succeeded")

		w.says(exitDone, "pause bill-0 bill-1 bill-2 bill-3 bill-4")
		time.Sleep(time.Minute)
		w.says(exitDone, "resume bill-0") // a command for all jobs would run its due time, too
		for _, line := range w.printedRedrives("resume --all", 4) {
			w.says(exitDone, line, "1 run is redriven")
		}
	})
}

func TestResumeGroupsBefore(t *testing.T) {
	inBank(t, chronos.Job{PauseGroupOnFailure: true}, func(_ *testing.T, b *bank) {
		b.subscribe("forgotten", "* * * * *")
		b.book(chronos.TriggerRequest{Group: "broken"}, "one")
		b.r.Must(b.r.PauseGroup(context.Background(), "book", "holiday", ""))
		time.Sleep(1500 * time.Microsecond)
		b.says(exitDone, "pause book --group forgotten")
		flag := " --groups-before " + timeParam(time.Now())
		time.Sleep(time.Microsecond)
		b.says(exitDone, "pause book --group later")
		time.Sleep(time.Minute)
		for _, wrong := range []string{"book --groups-before=", "--all" + flag, "book --group later" + flag} {
			b.says(exitUsage, "resume "+wrong)
		}
		b.says(exitDone, "resume book"+flag, "1 group is resumed", "skipped 1 run", "chronos redrive book:")
		b.says(exitDone, "paused-groups book", "broken", "holiday", "later", "!forgotten")
	})
}

func TestWhyRepairsOnlyItsGroup(t *testing.T) {
	rig.StoreOldFormat(t, 9) // whose pauses skip owed work
	inBank(t, chronos.Job{Misfire: chronos.MisfireAll}, func(_ *testing.T, b *bank) {
		b.mended = true
		for _, name := range []string{"ann", "bob", "away"} {
			b.subscribe(name, "* * * * *")
		}
		b.r.Must(b.r.PauseGroup(b.r.Ctx, "book", "away", "holiday"))
		b.pauseFor("book", 2)
		b.says(exitDone, "why book --group away", "!--never-ran")
		b.says(exitDone, b.printedRedrives("why book --group ann", 1)[0]+" --wait", "2 runs succeeded")
	})
}
