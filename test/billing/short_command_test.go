package billing

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/sparse"
)

// playCommands stops the service at 00:10, and runs a program without the job in each of some periods, such as
// "00:20:00-00:21:00". A "!" after a period kills that program. The service returns at back.
func (p *program) playCommands(periods, back string) {
	p.AdvanceTo("00:10:00")
	p.Stop()
	for period := range strings.FieldsSeq(periods) {
		period, isKilled := strings.CutSuffix(period, "!")
		from, to, _ := strings.Cut(period, "-")
		p.AdvanceTo(from)
		p.Open()
		p.start(false)
		p.AdvanceTo(to)
		if isKilled {
			dir := p.T.TempDir()
			p.Must(sparse.CopyDir(p.Opts.Dir, dir))
			p.Opts.Dir = dir
		}
		p.Stop()
	}
	p.AdvanceTo(back)
	p.Open()
	p.start(true)
}

func (p *program) wantDueTimes(want string) {
	p.T.Helper()
	pass(time.Minute)
	p.mu.Lock()
	defer p.mu.Unlock()
	var got []string
	for _, x := range p.successes {
		got = append(got, x.Due.Format("15:04"))
	}
	if strings.Join(got, " ") != want {
		p.T.Errorf("%q have run, want %q; the ledger has %q", got, want, p.LedgerText("job"))
	}
}

func TestAbsenceSkipsOnlyWhileAProgramRuns(t *testing.T) {
	const before, between, after, across = "00:20:00-00:20:05 ", "01:30:00-01:30:05 ", "03:10:00-03:10:05 ", "01:59:00-02:01:00 "
	latest := chronos.Job{Schedule: hourly}
	all := chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll}
	once := chronos.Job{Schedule: chronos.Cron("0 1 * * *")}
	date := chronos.Job{Schedule: chronos.At(rig.At("01:00:00")), RemoveAfter: true}
	delay := chronos.Job{Schedule: chronos.After(150 * time.Minute)}
	for name, c := range map[string]struct {
		job           chronos.Job
		commands, ran string
		skipped       string // the count in the warning
	}{
		"a command before":              {once, before, "01:00", ""},
		"a command after":               {once, after, "01:00", ""},
		"both":                          {once, before + after, "01:00", ""},
		"a killed command":              {once, "00:20:00-00:20:05!", "01:00", ""},
		"the latest":                    {latest, between, "03:00", ""},
		"the latest, before a command":  {latest, after, "03:00", ""},
		"the latest, after a skip":      {latest, across, "03:00", "1"},
		"all":                           {all, before + between + after, "01:00 02:00 03:00", ""},
		"all, around a command":         {all, between, "01:00 02:00 03:00", ""},
		"all, around a skip":            {all, before + across, "01:00 03:00", "1"},
		"all, up to a limit":            {chronos.Job{Schedule: hourly, Misfire: chronos.MisfireAll, CatchUpMax: 2}, after, "01:00 02:00", ""},
		"the earliest":                  {chronos.Job{Schedule: hourly, Misfire: chronos.MisfireEarliest}, after, "01:00", ""},
		"a date after a command":        {date, before, "01:00", ""},
		"a date before a command":       {date, after, "01:00", ""},
		"a delay that a command cuts":   {delay, between, "02:30", ""},
		"a delay before a command":      {delay, after, "02:30", ""},
		"none":                          {chronos.Job{Schedule: hourly, Misfire: chronos.MisfireSkip}, after, "", ""},
		"expired":                       {chronos.Job{Schedule: once.Schedule, Expires: time.Hour}, after, "", ""},
		"switched off":                  {latest, "00:20:00-03:20:00", "", "3"},
		"switched off, and killed":      {latest, "00:20:00-03:20:00!", "", "3"},
		"switched off, with an outage":  {latest, "00:20:00-00:50:00 01:10:00-03:20:00", "", "3"},
		"switched off after an outage":  {latest, "01:10:00-03:20:00", "", "2"},
		"killed soon after a due time":  {once, "00:50:00-01:00:30!", "", "1"},
		"killed long before a due time": {latest, "00:20:00-02:20:00!", "03:00", "2"},
	} {
		t.Run(name, func(t *testing.T) {
			inProgram(t, c.job, rig.Succeed, func(p *program) {
				p.playCommands(c.commands, "03:30:00")
				p.wantDueTimes(c.ran)
				log := p.log.String()
				if strings.Contains(log, skipWarning) != (c.skipped != "") || strings.Contains(log, "job=job count="+c.skipped+" from") != (c.skipped != "") {
					p.T.Errorf("the log is:\n%s", log)
				}
			})
		})
	}
}

// Several due times pass before the command, and several after it.
func TestCommandKeepsTheOrderAndLimitOfACatchUp(t *testing.T) {
	for want, job := range map[string]chronos.Job{
		"01:00 02:00 03:00 04:00 05:00": {Schedule: hourly, Misfire: chronos.MisfireAll},
		"01:00 02:00":                   {Schedule: hourly, Misfire: chronos.MisfireAll, CatchUpMax: 2},
		"01:00":                         {Schedule: hourly, Misfire: chronos.MisfireEarliest},
	} {
		inProgram(t, job, rig.Busy(time.Second), func(p *program) {
			p.playCommands("03:30:00-03:30:05", "05:30:00")
			p.wantDueTimes(want)
		})
	}
}

func TestCommandDoesNotEndAPause(t *testing.T) {
	inProgram(t, chronos.Job{Schedule: hourly}, rig.Succeed, func(p *program) {
		p.Must(p.Pause(p.Ctx, "job", ""))
		p.playCommands("01:30:00-01:30:05", "03:30:00")
		p.wantDueTimes("")
	})
}

func TestCommandKeepsTheBillsThatWaitInAPause(t *testing.T) {
	for command, want := range map[string]string{"01:30:00-01:30:05": "00:05 01:05 02:05 03:05", "01:30:00-02:30:00": "00:05 01:05 03:05"} {
		inProgram(t, chronos.Job{Schedule: chronos.Cron("5 * * * *"), Misfire: chronos.MisfireAll}, rig.Succeed, func(p *program) {
			p.Must(p.Pause(p.Ctx, "job", ""))
			p.playCommands(command, "03:30:00")
			p.wantDueTimes("")
			p.Must(p.Resume(p.Ctx, "job"))
			p.wantDueTimes(want)
		})
	}
}

func TestCommandKeepsTheSchedulesOfCustomers(t *testing.T) {
	inProgram(t, billing, rig.Succeed, func(p *program) {
		p.of("ada").schedule(hourly, "1")
		p.playCommands("01:30:00-01:30:05", "03:30:00")
		p.wantDueTimes("01:00 02:00 03:00")
	})
}

// Each process restores the last backup of the one before, and has no notes.
func TestCommandKeepsTheScheduleWithoutAVolume(t *testing.T) {
	for commands, ran := range map[string]string{"00:20:00-00:20:05": "01:00", "01:10:00-01:10:05": "01:00", "00:55:00-01:05:00": ""} {
		t.Run(commands, func(t *testing.T) {
			rig.PassesDays(t)
			backups := &chronos.Backups{Store: backup.Dir(t.TempDir()), Restore: &chronos.RestoreOptions{}}
			rig.InMemory(t, chronos.Options{Backups: backups}, func(r *rig.Node) {
				p := &program{shop: shop{Node: r}, job: chronos.Job{ID: "job", Schedule: chronos.Cron("0 1 * * *")}, handler: rig.Succeed}
				p.start(true)
				p.playCommands(commands, "01:30:00")
				p.wantDueTimes(ran)
			})
		})
	}
}

// A release without the job stops at 00:01:50, on all nodes or on one, and the job is due at 00:02.
func TestOutageOfAClusterWithoutTheJob(t *testing.T) {
	for stops, want := range map[string]int64{"a b c": 1, "a": 0} {
		t.Run(stops, func(t *testing.T) {
			t.Parallel()
			rig.PassesMinutes(t)
			rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
				var runs atomic.Int64
				deploy := func(hasJob bool, down time.Duration, nodes ...string) {
					for _, node := range nodes {
						c.Close(node)
					}
					time.Sleep(down)
					c.Open(nodes...)
					for _, node := range nodes {
						c.Nodes[node].Func("other", chronos.Schedule{}, func(context.Context) error { return nil })
						if hasJob {
							c.Nodes[node].Func("job", chronos.Cron("2 0 * * *"), func(context.Context) error { runs.Add(1); return nil })
						}
						c.Run(node)
					}
					time.Sleep(5 * time.Second)
				}
				deploy(true, 0, c.Names...)
				deploy(false, 0, c.Names...)
				time.Sleep(time.Until(rig.At("00:01:50")))
				if _, err := c.Nodes["a"].Get(t.Context(), "job"); !errors.Is(err, chronos.ErrNotFound) {
					t.Fatalf("the job has not left: %v", err)
				}
				deploy(true, 80*time.Second, strings.Fields(stops)...)
				if got := runs.Load(); got != want {
					t.Errorf("%d runs, want %d", got, want)
				}
			})
		})
	}
}
