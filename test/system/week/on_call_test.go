//go:build week

package week

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// tryCommand runs the command once, against the load balancer.
func (w *week) tryCommand(args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(w.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, w.command, args...)
	cmd.Env = append(os.Environ(), "CHRONOS_SERVER="+w.api, "CHRONOS_TOKEN="+token)
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	return string(out), complaints.String(), err
}

// quietly runs the command until it succeeds, because the commands of docs/runbook.md are safe to repeat.
func (w *week) quietly(args ...string) (out string) {
	w.Helper()
	w.awaitEvery(time.Second, "chronos "+strings.Join(args, " ")+" succeeds", func() bool {
		stdout, stderr, err := w.tryCommand(args...)
		if out = stdout; err != nil {
			w.say("$ chronos %s\n%s%v", strings.Join(args, " "), stderr, err)
		}
		return err == nil
	})
	return out
}

// chronos runs the command, and shows its answer in the story of the week.
func (w *week) chronos(args ...string) string {
	w.Helper()
	out := w.quietly(args...)
	w.say("$ chronos %s\n%s", strings.Join(args, " "), strings.TrimSpace(out))
	return out
}

// diagnose runs the command until its answer has all the clues that the person on call needs for the next step.
func (w *week) diagnose(line string, clues ...string) {
	w.Helper()
	var out string
	defer func() { w.say("$ chronos %s\n%s", line, strings.TrimSpace(out)) }()
	w.awaitEvery(time.Second, "chronos "+line+" shows "+strings.Join(clues, ", "), func() bool {
		out = w.quietly(strings.Fields(line)...)
		unwrapped := strings.Join(strings.Fields(out), " ")
		return !slices.ContainsFunc(clues, func(clue string) bool { return !strings.Contains(unwrapped, clue) })
	})
}

// ask returns the answer of the command with --json.
func ask[T any](w *week, args ...string) (answer T) {
	w.Helper()
	w.must(json.Unmarshal([]byte(w.quietly(append(args, "--json")...)), &answer))
	return answer
}

// list returns the IDs of all jobs or runs that the command lists.
func (w *week) list(args ...string) (ids []string) {
	w.Helper()
	for _, item := range ask[struct{ Items []struct{ ID string } }](w, append(args, "-n", "0")...).Items {
		ids = append(ids, item.ID)
	}
	return ids
}

// awaitRunningAttempts waits for the attempts that have begun before a repair, because they can still fail.
func (w *week) awaitRunningAttempts() {
	w.Helper()
	left := w.list("runs", "--status", "running")
	w.awaitEvery(*minute, "the attempts from before the repair have ended", func() bool {
		running := w.list("runs", "--status", "running")
		left = slices.DeleteFunc(left, func(id string) bool { return !slices.Contains(running, id) })
		return len(left) == 0
	})
}

// expect begins to wait for alarms: they belong to the current trouble, and must be silent until then.
func (w *week) expect(alarms ...alarm) {
	w.Helper()
	w.awaitCleared(alarms...)
	in := &w.incidents[len(w.incidents)-1]
	in.alarms = append(in.alarms, alarms...)
}

// hasRaised reports whether the current trouble has raised all alarms.
func (w *week) hasRaised(alarms ...alarm) bool {
	began, alerts := w.incidents[len(w.incidents)-1].began, w.pager.all()
	return !slices.ContainsFunc(alarms, func(a alarm) bool {
		return !slices.ContainsFunc(alerts, func(x alert) bool { return a.matches(x) && x.raised.After(began) })
	})
}

func (w *week) awaitRaised(alarms ...alarm) {
	w.Helper()
	w.await(fmt.Sprint("the pager shows ", alarms), func() bool { return w.hasRaised(alarms...) })
}

func (w *week) awaitCleared(alarms ...alarm) {
	w.Helper()
	w.await(fmt.Sprint("the pager has cleared ", alarms), func() bool { return !slices.ContainsFunc(alarms, w.pager.fires) })
}

// redriveAll repeats what has failed, until its alert has ended (docs/runbook.md#many-failed-items).
func (w *week) redriveAll() {
	w.Helper()
	w.awaitEvery(4**minute, "no failure is left", func() bool {
		w.chronos("redrive", "--all", "--since", "1h")
		return !w.pager.fires(itemsFailed(""))
	})
}

// retryAll ends the delays of all retries (docs/runbook.md#many-failed-items).
func (w *week) retryAll() {
	w.Helper()
	w.chronos("retry", "--all", "--status", "pending")
}

func alarmOf(kind string, names ...string) alarm { return alarm{names, kind} }

func itemsFailed(kind string) alarm { return alarmOf(kind, "ChronosItemsFailed") }
