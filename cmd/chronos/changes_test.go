package main

import (
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestChanges(t *testing.T) {
	inBank(t, chronos.Job{Retry: hourly}, func(t *testing.T, b *bank) {
		b.book(chronos.TriggerRequest{Group: "ada\u202e"}, "1", "2", "3")
		time.Sleep(10 * time.Minute)
		b.want(exitDone, "cancel", "book", "--all", "--group", "ada\u202e", "--note", "disputed")
		time.Sleep(10 * time.Minute)
		b.says(exitDone, "runs", "ann asked")
		b.says(exitDone, "pause book --note later")
		b.says(exitDone, "changes", "deployed", "canceled 3 runs", "note: disputed", `group: ada\u202e`, "paused 1 job", "jobs: book")
		if out := b.want(exitDone, "changes", "--until", "00:15", "--since", "15m"); strings.Contains(out, "paused") || strings.Contains(out, "deployed") || !strings.Contains(out, "canceled") {
			t.Errorf("before the trouble: %s", out)
		}
		b.says(exitDone, "changes --kind restored", "no change matches --kind restored")
		b.says(exitDone, "changes --json -n 1", `"kind":"jobs.paused"`, `"more":true`)
		b.says(exitFailed, "changes --kind nonsense", "nonsense")
		b.says(exitUsage, "changes --since=", "--since")
		b.says(exitUsage, "cancel book:1 --note why", "--all")
	})
}

func TestRunsSayHowFarBackTheyReach(t *testing.T) {
	inBank(t, chronos.Job{Retention: chronos.Retention{Age: time.Hour}}, func(t *testing.T, b *bank) {
		b.book(chronos.TriggerRequest{Key: "welcome"}, "1")
		if out := b.want(exitDone, "runs", "--key", "other"); strings.Contains(out, "Retention") {
			t.Errorf("before any removal: %s", out)
		}
		time.Sleep(3 * time.Hour)
		b.says(exitDone, "runs --key welcome", "no run matches", "complete back to 2000-01-01 00:00")
		b.book(chronos.TriggerRequest{}, "2", "3")
		b.says(exitDone, "runs -n 1", "There are more", "!complete back")
		b.says(exitDone, "runs --json", "!complete back")
	})
}
