package machine

import (
	"bufio"
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

var update = flag.Bool("update", false, "write the transcripts anew")

// TestTranscripts plays the scripts in testdata/transcripts. A line that begins with "> " is one log entry, and the
// lines after it say what the entry did; -update writes them anew. The state must pass the audit after each entry,
// and a state machine that restarts before each entry must reach the same state.
func TestTranscripts(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/transcripts/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := play(t, string(want), true)
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o600); err != nil {
					t.Fatal(err)
				}
			} else if got != string(want) {
				t.Errorf("%s: the state machine answers differently now:\n%s", file, got)
			}
		})
	}
}

// player plays one script. Instants in scripts are seconds.
type player struct {
	*scenario
	now float64
	out strings.Builder
}

// play returns a script with the answers of the state machine. An audit after each entry is too slow for scripts
// with thousands of entries.
func play(t *testing.T, script string, auditEach bool) string {
	p := &player{scenario: newScenario(t, 1)}
	lines := bufio.NewScanner(strings.NewReader(script))
	for lines.Scan() {
		switch line := lines.Text(); {
		case strings.HasPrefix(line, "> "):
			fmt.Fprintln(&p.out, line)
			p.line(strings.Fields(line[2:]))
			if auditEach {
				if err := p.audit(); err != nil {
					t.Errorf("after %q: %v", line, err)
				}
			}
		case line == "" || strings.HasPrefix(line, "#"):
			fmt.Fprintln(&p.out, line)
		}
	}
	sameState(t, "restarts", dump(t, p.f.st), dump(t, replayRestarting(t, memoryStore(t), p.logs)))
	return p.out.String()
}

func arguments(words []string) map[string]string {
	args := map[string]string{}
	for _, w := range words {
		k, v, _ := strings.Cut(w, "=")
		args[k] = v
	}
	return args
}

func (p *player) line(words []string) {
	args := arguments(words[1:])
	if v, ok := args["t"]; ok {
		p.now = p.number(v)
	}
	if words[0] == "kinds" {
		p.showKinds()
		return
	}
	cmd := p.command(words[0], args)
	if cmd == nil {
		p.show(args["job"])
		return
	}
	cmd.Now = seconds(p.now)
	cmd.Sender = args["sender"]
	cmd.Actor = args["actor"]
	if args["read"] != "" {
		cmd.Guard = &command.Guard{Fences: []uint32{uint32(p.int(args, "fence"))}, ReadAt: uint64(p.int(args, "read")), Job: args["job"], Receipt: args["receipt"]}
	}
	p.result(p.entry(cmd)[0])
}

func (p *player) number(s string) float64 {
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		p.t.Fatalf("number %q: %v", s, err)
	}
	return f
}

func seconds(f float64) int64 { return int64(f * 1e9) }

func (p *player) at(args map[string]string, key string) int64 {
	if args[key] == "" {
		return 0
	}
	return seconds(p.number(args[key]))
}

func (p *player) int(args map[string]string, key string) int64 {
	if args[key] == "" {
		return 0
	}
	return int64(p.number(args[key]))
}

// labels reads key:value,key:value.
func labels(text string) (out []*store.Label) {
	for _, one := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' }) {
		k, v, _ := strings.Cut(one, ":")
		out = append(out, &store.Label{Key: k, Value: v})
	}
	return out
}

// running is the execution of a job that a node has.
func (p *player) running(job string) (exec string, token uint64) {
	_ = p.f.st.View(func(r *store.Reader) error {
		return r.Active(job, "", "", func(_, one string, a *store.Active) (bool, error) {
			exec, token = one, a.Token
			return token == 0, nil
		})
	})
	return exec, token
}

func (p *player) execution(job, exec string) (x *store.Execution) {
	_ = p.f.st.View(func(r *store.Reader) (err error) {
		x, err = r.Execution(job, exec)
		return err
	})
	return x
}

// follow reads follow=job or follow=key:value, and ending=.
func (p *player) follow(a map[string]string) *store.Follow {
	if a["follow"] == "" {
		return nil
	}
	f := &store.Follow{Ending: store.Ending(named(map[string]int32{"ENDING_FAILURE": 1, "ENDING_ANY": 2}, "ENDING_", a["ending"]))}
	f.Labels = labels(a["follow"])
	if !strings.Contains(a["follow"], ":") {
		f.Job, f.Labels = a["follow"], nil
	}
	return f
}

func named(values map[string]int32, prefix, name string) int32 {
	return values[prefix+strings.ToUpper(name)]
}

func (p *player) command(verb string, a map[string]string) *command.Command {
	job := a["job"]
	rec, st := p.state(job)
	exec := store.TargetKey(store.ScheduledKey(p.at(a, "due"), rec.GetGeneration()), a["target"])
	if (a["group"] != "" || a["follower"] == "yes") && a["due"] != "" {
		exec = p.runOfGroup(a)
	}
	if a["exec"] != "" {
		exec = a["exec"]
	}
	token := uint64(p.int(a, "token"))
	if (a["exec"] != "" || a["due"] != "") && token == 0 {
		token = p.execution(job, exec).GetToken()
	} else if verb == "finish" && a["due"] == "" {
		exec, token = p.running(job)
	}
	switch verb {
	case "node":
		handlers := strings.Split(cmp.Or(a["handlers"], "h"), ",")
		if a["starting"] == "yes" {
			handlers = nil
		}
		return &command.Command{Body: &command.Command_Open{Open: &command.Open{
			Node: a["id"], Incarnation: uint64(p.int(a, "inc")), Capacity: p.int(a, "room"), Handlers: handlers, Labels: labels(a["has"]), Features: command.Level,
			Lease: p.at(a, "lease"), BatchHandlers: strings.Fields(a["calls"]),
		}}}
	case "put":
		put := &command.Put{Job: job, NextDue: p.at(a, "next"), BaseVersion: rec.GetVersion(), BaseDue: (&jobState{state: st}).nextDue(), BaseWithdrawn: st.Withdrawn, Definition: &store.Definition{
			Schedule: cmp.Or(a["schedule"], "@every 10s"), FixedDelay: p.at(a, "delay"), Handler: cmp.Or(a["handler"], "h"), PauseOnFailure: a["pausing"] == "yes", PauseAfterFailures: int32(p.int(a, "failures")), Description: a["text"], BufferMax: 2, StartDeadline: p.at(a, "deadline"),
			Overlap:    store.Overlap(named(store.Overlap_value, "OVERLAP_", a["overlap"])),
			Delivery:   store.Delivery(named(store.Delivery_value, "DELIVERY_", a["delivery"])),
			NodeLabels: labels(a["on"]), EveryNode: a["every"] == "yes", Sticky: a["sticky"] == "yes",
			Expires: p.at(a, "expires"), SucceedWithin: p.at(a, "within"), KeepAge: p.at(a, "age"), MaxRuns: p.int(a, "runs"),
			Labels: labels(a["labels"]), Follow: p.follow(a),
			ConcurrencyKey: a["key"], ConcurrencyLimit: p.int(a, "limit"), PerGroup: p.int(a, "each"), RateLimit: p.int(a, "rate"), RatePeriod: p.at(a, "per"),
			Parallel: p.int(a, "parallel"), PauseGroupOnFailure: a["pausing"] == "group", Priority: int32(p.int(a, "priority")),
			RatePerGroup: p.int(a, "group-rate"), Misfire: store.Misfire(named(store.Misfire_value, "MISFIRE_", a["misfire"])),
			Retry: &store.Retry{MaxAttempts: int32(max(1, p.int(a, "attempts"))), MaxLost: int32(p.int(a, "lost")), MaxElapsed: p.at(a, "elapsed"), Initial: 1e9, Multiplier: 2, Max: 60e9},
		}}
		if a["size"] != "" {
			put.Definition.Batch = &store.Batch{Size: p.int(a, "size"), Wait: p.at(a, "wait"), ByGroup: a["by"] == "group"}
		}
		if a["retired"] == "yes" {
			put.Definition = command.Retire(rec.Definition)
		}
		if a["returns"] == "yes" {
			put.ReturnsFrom = rec.Version
		}
		if rec.GetDeleted() {
			put.BaseVersion = 0
		}
		return &command.Command{Body: &command.Command_Put{Put: put}}
	case "schedule":
		var passed []*command.Span
		if due := p.at(a, "passed"); due != 0 {
			passed = []*command.Span{{From: due, To: due, Count: 1, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_EDIT}}
		}
		return scheduleCommand(&command.ScheduleGroup{
			Job: job, Group: a["group"], Payload: []byte(a["payload"]), NextDue: p.at(a, "next"), Passed: passed,
			Timing: &store.Timing{Schedule: cmp.Or(a["schedule"], "@every 10s"), FixedDelay: p.at(a, "delay")},
		}, p.groupSchedule(job, a["group"], seconds(p.now)))
	case "unschedule":
		return &command.Command{Body: &command.Command_UnscheduleGroup{UnscheduleGroup: &command.UnscheduleGroup{Job: job, Group: a["group"]}}}
	case "fire":
		if a["group"] != "" {
			return p.fireGroup(a)
		}
		return &command.Command{Body: &command.Command_Fire{Fire: &command.Fire{
			Job: job, Generation: rec.GetGeneration(), Version: rec.GetVersion(), ExpectDue: p.at(a, "due"),
			Runs: []*command.Run{{Due: p.at(a, "due"), StartAt: p.at(a, "due")}}, NextDue: p.at(a, "next"), BaseWithdrawn: st.Withdrawn, CatchingUp: a["more"] == "yes",
		}}}
	case "miss":
		return &command.Command{Body: &command.Command_Fire{Fire: &command.Fire{
			Job: job, Generation: rec.GetGeneration(), Version: rec.GetVersion(), ExpectDue: p.at(a, "due"), NextDue: p.at(a, "next"), BaseWithdrawn: st.Withdrawn,
			Spans: []*command.Span{{From: p.at(a, "due"), To: p.at(a, "to"), Count: uint64(p.int(a, "count")),
				Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_CATCH_UP}},
		}}}
	case "finish":
		return &command.Command{Body: &command.Command_Finish{Finish: &command.Finish{
			Job: job, Execution: exec, Token: token, Started: seconds(p.now - 1), Ended: seconds(p.now), RetryAt: p.at(a, "retry"),
			Status: store.Status(named(store.Status_value, "STATUS_", a["as"])), Declined: a["declined"] == "yes", Permanent: a["declined"] == "yes",
			Snooze: a["sleep"] == "yes", Sleep: a["sleep"] == "yes", StandbyFor: p.at(a, "standby"),
			Spared: a["half"] != "", CallFailure: map[bool]*store.CallFailure{true: {Half: uint64(p.int(a, "half"))}}[a["half"] != ""],
		}}}
	case "await", "signal", "time-out", "children":
		return p.awaitLine(verb, a, exec, token)
	case "back":
		return &command.Command{Body: &command.Command_HandBack{HandBack: &command.HandBack{Job: job, Execution: exec, Token: token, Started: a["started"] == "yes", StartedAt: p.at(a, "began"), Kept: a["kept"] == "yes"}}}
	default:
		return p.rest(verb, a, exec)
	}
}

// runOfGroup returns the key of the execution that a line names by group=, due= and target=.
func (p *player) runOfGroup(a map[string]string) (key string) {
	p.view(func(r *store.Reader) error {
		return r.Executions(a["job"], "", func(exec string, x *store.Execution) (bool, error) {
			if x.Group == a["group"] && x.Due == p.at(a, "due") && x.Target == a["target"] {
				key = exec
			}
			return true, nil
		})
	})
	return key
}

// fireGroup runs a due time of a group, or passes over it with run=no.
func (p *player) fireGroup(a map[string]string) *command.Command {
	c := &command.Fire{Job: a["job"], Group: a["group"], ExpectDue: p.at(a, "due"), NextDue: p.at(a, "next")}
	if a["run"] != "no" {
		c.Runs = []*command.Run{{Due: c.ExpectDue, StartAt: p.at(a, "start")}}
	}
	return groupFireCommand(c, p.groupSchedule(c.Job, c.Group, seconds(p.now)))
}

func (p *player) rest(verb string, a map[string]string, exec string) *command.Command {
	job := a["job"]
	rec, st := p.state(job)
	switch verb {
	case "ready":
		return &command.Command{Body: &command.Command_Ready{Ready: &command.Ready{Job: job, Execution: exec, ReadyAt: p.at(a, "at"), Deadline: a["deadline"] == "yes", Expiry: a["expiry"] == "yes"}}}
	case "forget":
		return &command.Command{Body: &command.Command_Forget{Forget: &command.Forget{Node: a["id"], Incarnation: uint64(p.int(a, "inc"))}}}
	case "resolve":
		return &command.Command{Body: &command.Command_Resolve{Resolve: &command.Resolve{Node: a["id"], Incarnation: uint64(p.int(a, "inc"))}}}
	case "hold", "release":
		return &command.Command{Body: &command.Command_Hold{Hold: &command.Hold{Node: a["id"], Incarnation: uint64(p.int(a, "inc")), Term: p.term(a), Held: verb == "hold", DiskFull: a["disk"] == "full"}}}
	case "limit": // jobs=job:attempts,job:attempts
		limit := &command.LimitJobs{Node: a["id"], Incarnation: uint64(p.int(a, "inc"))}
		for _, l := range labels(a["jobs"]) {
			limit.Limits = append(limit.Limits, &store.JobLimit{Job: l.Key, Attempts: int64(p.number(l.Value))})
		}
		return &command.Command{Body: &command.Command_LimitJobs{LimitJobs: limit}}
	case "expire":
		return &command.Command{Body: &command.Command_Expire{Expire: &command.Expire{Node: a["id"], Lease: p.at(a, "lease"), Incarnation: uint64(p.int(a, "inc")), Term: p.term(a)}}}
	case "cancel":
		return &command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: job, Execution: exec, Terminate: a["terminate"] == "yes", UnlessStarted: a["waiting"] == "yes", EvenIfUncertain: a["uncertain"] == "yes"}}}
	case "redrive":
		return &command.Command{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: job, Execution: exec, Queue: a["all"] == "yes", StartOver: a["over"] == "yes"}}}
	case "make-up": // run=due time, if the record has several
		c := &command.MakeUp{Job: job, Execution: exec, InBulk: a["all"] == "yes", CountBefore: uint64(p.int(a, "before")), LastBefore: p.at(a, "last"), FirstAfter: p.at(a, "next")}
		if a["run"] != "" {
			c.Due = []int64{p.at(a, "run")}
		}
		return &command.Command{Body: &command.Command_MakeUp{MakeUp: c}}
	case "dismiss":
		return &command.Command{Body: &command.Command_Dismiss{Dismiss: &command.Dismiss{Job: job, Execution: exec, EndedAt: p.at(a, "ended")}}}
	case "retry":
		return &command.Command{Body: &command.Command_RetryNow{RetryNow: &command.RetryNow{Job: job, Execution: exec, Attempts: int32(p.int(a, "attempts"))}}}
	case "checkpoint":
		return &command.Command{Body: &command.Command_Checkpoint{Checkpoint: &command.Checkpoint{Job: job, Execution: exec, Token: p.execution(job, exec).GetToken()}}}
	case "steps": // saved=name:step,name:sleep,name:failed
		steps := &store.Steps{}
		for _, l := range labels(a["saved"]) {
			step := map[string]*store.Step{"step": {}, "sleep": {Until: 1}, "failed": {Error: &store.StepError{}}}[l.Value]
			step.Name = l.Key
			steps.List = append(steps.List, step)
		}
		data, _ := proto.Marshal(steps)
		return &command.Command{Body: &command.Command_Checkpoint{Checkpoint: &command.Checkpoint{
			Job: job, Execution: exec, Token: p.execution(job, exec).GetToken(), Number: uint64(len(steps.List)), Format: store.FormatSteps, Data: data,
		}}}
	case "add-step": // as=step or sleep, name=, number=, and the checkpoint's size as offset=
		step := map[string]*store.Step{"step": {}, "sleep": {Until: 1}}[a["as"]]
		step.Name = a["name"]
		data, _ := store.EncodeStepChanges([]*store.StepChange{{Step: step}})
		return &command.Command{Body: &command.Command_Checkpoint{Checkpoint: &command.Checkpoint{
			Job: job, Execution: exec, Token: p.execution(job, exec).GetToken(), Number: uint64(p.int(a, "number")), Format: store.FormatSteps,
			Offset: uint32(p.int(a, "offset")), Data: data,
		}}}
	case "check-rate":
		key := cmp.Or(a["key"], store.GroupRateKey(store.GroupID{Job: job, Name: a["group"], Node: a["target"]}))
		return &command.Command{Body: &command.Command_CheckRate{CheckRate: &command.CheckRate{Key: key, At: p.at(a, "at")}}}
	case "open-call":
		return &command.Command{Body: &command.Command_OpenCall{OpenCall: &command.OpenCall{Job: job, At: cmp.Or(p.at(a, "at"), st.CallAt)}}}
	case "pause-group":
		return &command.Command{Body: &command.Command_PauseGroup{PauseGroup: &command.PauseGroup{Job: job, Group: a["group"]}}}
	case "resume-group":
		return &command.Command{Body: &command.Command_ResumeGroup{ResumeGroup: &command.ResumeGroup{Job: job, Group: a["group"]}}}
	case "pause-in-all", "resume-in-all":
		return pauseInAllJobs(a["group"], verb == "resume-in-all")
	case "align":
		return alignGroupPause(job, a["group"])
	case "delete":
		return &command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: job, DropTriggers: a["drop"] == "yes", Retired: a["retired"] == "yes"}}}
	case "pause":
		return &command.Command{Body: &command.Command_Pause{Pause: &command.Pause{Job: job, Until: p.at(a, "until"), HoldAll: a["all"] == "yes"}}}
	case "resume":
		return &command.Command{Body: &command.Command_Resume{Resume: &command.Resume{Job: job, BaseVersion: rec.GetVersion(), BaseDue: st.PausedDue, BaseWithdrawn: st.Withdrawn, NextDue: p.at(a, "next"), ExpectUntil: p.at(a, "until")}}}
	case "move":
		return &command.Command{Body: &command.Command_Fire{Fire: &command.Fire{
			Job: job, Generation: rec.GetGeneration(), Version: rec.GetVersion(), ExpectDue: p.at(a, "due"), NextDue: p.at(a, "next"), BaseWithdrawn: st.Withdrawn,
		}}}
	case "skip":
		return &command.Command{Body: &command.Command_SkipRun{SkipRun: &command.SkipRun{Job: job, Due: p.at(a, "due")}}}
	case "trigger":
		return &command.Command{Body: &command.Command_Trigger{Trigger: &command.Trigger{
			Job: job, Execution: a["id"], Key: a["key"], At: p.at(a, "at"), HasPayload: a["data"] != "", Payload: []byte(a["data"]),
			Group: a["group"], Replace: a["replace"] == "yes", MaxDelay: p.at(a, "max"), Unique: a["unique"] == "yes", Due: p.at(a, "called"),
		}}}
	case "backfill":
		return &command.Command{Body: &command.Command_Backfill{Backfill: &command.Backfill{
			Job: job, Id: a["id"], Due: []int64{p.at(a, "run")}, HasOverlap: true, Overlap: store.Overlap_OVERLAP_QUEUE,
		}}}
	case "start":
		return &command.Command{Body: &command.Command_StartTriggers{StartTriggers: &command.StartTriggers{Job: job, ExpectAt: st.NextTrigger}}}
	case "postpone":
		return &command.Command{Body: &command.Command_MoveTrigger{MoveTrigger: &command.MoveTrigger{Job: job, Execution: exec, At: p.at(a, "at")}}}
	case "prune":
		return &command.Command{Body: &command.Command_Prune{Prune: &command.Prune{Job: job, Before: p.at(a, "before"), Keep: uint64(p.int(a, "keep"))}}}
	case "prune-expired": // names=job:due,job:due
		prune := &command.PruneExpired{Before: p.at(a, "before")}
		for _, name := range labels(a["names"]) {
			rec, _ := p.state(name.Key)
			prune.Executions = append(prune.Executions, store.JoinID(name.Key, store.ScheduledKey(seconds(p.number(name.Value)), rec.GetGeneration())))
		}
		return &command.Command{Body: &command.Command_PruneExpired{PruneExpired: prune}}
	case "drop-results":
		return &command.Command{Body: &command.Command_DropResults{DropResults: &command.DropResults{Job: job, Execution: exec, Before: p.at(a, "before")}}}
	case "shed":
		return &command.Command{Body: &command.Command_Shed{Shed: &command.Shed{Executions: strings.Split(a["ids"], ",")}}}
	case "fence":
		return &command.Command{Body: &command.Command_Fence{Fence: &command.Fence{Number: uint32(p.int(a, "number"))}}}
	case "receipt":
		return &command.Command{Body: &command.Command_Receipt{Receipt: &command.Receipt{Job: job, Key: a["receipt"]}}}
	case "begin-erasure":
		return &command.Command{Body: &command.Command_BeginErasure{BeginErasure: &command.BeginErasure{}}}
	case "erase":
		erase := &command.Erase{Job: job, What: &command.Erase_Execution{Execution: exec}}
		if a["group"] != "" {
			erase.What = &command.Erase_GroupPause{GroupPause: a["group"]}
		} else if a["whole"] == "yes" {
			erase.What = &command.Erase_DeletedJob{DeletedJob: true}
		}
		return &command.Command{Body: &command.Command_Erase{Erase: erase}}
	case "level":
		return &command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: uint32(p.int(a, "to"))}}}
	case "show":
		return nil
	}
	p.t.Fatalf("unknown verb %q", verb)
	return nil
}

// term is the one that the log is in, unless a line names another.
func (p *player) term(a map[string]string) uint64 {
	if a["term"] == "" {
		return 1
	}
	return uint64(p.int(a, "term"))
}

func (p *player) result(res *command.Result) {
	if res.Code != command.Code_CODE_OK {
		fmt.Fprintf(&p.out, "  = %s\n", strings.TrimPrefix(res.Code.String(), "CODE_"))
	}
	for _, a := range p.last.Assigned {
		fmt.Fprintf(&p.out, "  assigned: due %s to %s/%d, attempt %d, token %d, version %d\n",
			short(a.Execution.Due), a.Execution.Node, a.Execution.Incarnation, a.Execution.Attempts, a.Execution.Token, a.Record.Version)
		if a.Execution.Call != 0 {
			fmt.Fprintf(&p.out, "    in call %d, of %d\n", a.Execution.Call, a.Execution.CallSize)
		}
		if isOnStandby(a.Execution) {
			fmt.Fprintf(&p.out, "    on standby for %d slots\n", a.Execution.Standby)
		}
	}
	for _, list := range []struct {
		what string
		h    []command.Holding
	}{{"recalled", p.last.Recalled}, {"canceled", p.last.Canceled}, {"revoked", p.last.Revoked}} {
		for _, h := range list.h {
			due, _ := store.KeyDue(h.Exec)
			fmt.Fprintf(&p.out, "  %s: due %s, token %d at %s/%d\n", list.what, short(due), h.Token, h.Node, h.Incarnation)
		}
	}
	for _, c := range p.last.GroupPauses {
		fmt.Fprintf(&p.out, "  group %s: paused %t, by itself %t\n", c.Group, c.Paused, c.Self)
	}
	for _, c := range p.last.Changes {
		if c.Kind == command.ExecutionEnded {
			fmt.Fprintf(&p.out, "  ended: due %s, %s\n", short(c.Execution.Due), outcomeText(c.Execution))
		}
	}
}

func short(ns int64) string { return strconv.FormatFloat(float64(ns)/1e9, 'f', -1, 64) }

func outcomeText(x *store.Execution) string {
	text := strings.ToLower(strings.TrimPrefix(x.Status.String(), "STATUS_"))
	if x.Status == store.Status_STATUS_PENDING {
		text += " " + strings.ToLower(strings.TrimPrefix(x.Wait.String(), "WAIT_"))
	}
	if isOnStandby(x) {
		text += ", on standby"
	}
	if x.Sleeping {
		text += ", sleeping"
	}
	if x.Reason != store.Reason_REASON_NONE {
		text += " (" + strings.ToLower(strings.TrimPrefix(x.Reason.String(), "REASON_")) + ")"
	}
	if x.OwedSince != never {
		text += ", owed"
	}
	if x.RangeCount > 0 {
		text += fmt.Sprintf(", %d instants to %s", x.RangeCount, short(x.RangeTo))
	}
	return text
}

func (p *player) show(job string) {
	err := p.f.st.View(func(r *store.Reader) error {
		st, err := r.Schedule(job)
		if err != nil || st == nil {
			return err
		}
		fmt.Fprintf(&p.out, "  next due %s, unfinished %d, buffered %d, runs %d\n", short(st.NextDue), st.Active, len(st.Buffer), st.Runs)
		if st.Paused {
			fmt.Fprintf(&p.out, "  paused until %s by %q: %s\n", short(st.PauseUntil), st.PauseActor, st.PauseNote)
		}
		if st.CallAt != 0 {
			fmt.Fprintf(&p.out, "  looks for a call at %s\n", short(st.CallAt))
		}
		if st.SkipDue != 0 {
			fmt.Fprintf(&p.out, "  skips %s\n", short(st.SkipDue))
		}
		if st.WaitingTriggers > 0 {
			fmt.Fprintf(&p.out, "  %d triggers wait, the next one is looked at %s\n", st.WaitingTriggers, short(st.NextTrigger))
		}
		if st.KeptResultBytes > 0 {
			fmt.Fprintf(&p.out, "  keeps %d bytes of results\n", st.KeptResultBytes)
		}
		if st.BareKeys > 0 {
			fmt.Fprintf(&p.out, "  %d bare keys\n", st.BareKeys)
		}
		if st.CatchingUp {
			fmt.Fprintf(&p.out, "  catching up, %d so far\n", st.CaughtUp)
		}
		rec, err := r.Job(job)
		if by := SucceedBy(rec.GetDefinition(), st); by != 0 {
			fmt.Fprintf(&p.out, "  to succeed by %s\n", short(by))
		}
		if err := cmp.Or(err, p.showGroupSchedules(r, job)); err != nil {
			return err
		}
		return r.Executions(job, "", func(exec string, x *store.Execution) (bool, error) {
			fmt.Fprintf(&p.out, "  due %s: %s, attempts %d\n", short(x.Due), outcomeText(x), x.Attempts)
			if x.KeptForGroup {
				fmt.Fprintf(&p.out, "    kept for %s\n", x.Group)
			}
			if err := p.showAwaits(r, job, exec, x); err != nil {
				return false, err
			}
			if x.ParentCount > 0 {
				fmt.Fprintf(&p.out, "    follows %d ends, depth %d\n", x.ParentCount, x.Depth)
			}
			return true, r.Parents(job, exec, 0, func(_ uint64, one *store.Parent) (bool, error) {
				fmt.Fprintf(&p.out, "    %s %s at %s, end %d\n", one.Job, outcomeText(&store.Execution{Status: one.Status, Reason: one.Reason}), short(one.EndedAt), one.Sequence)
				return true, nil
			})
		})
	})
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *player) showGroupSchedules(r *store.Reader, job string) error {
	groups, err := r.ScheduledGroups(job, "", workMax)
	for _, group := range groups {
		g, err := r.GroupSchedule(job, group)
		if err != nil {
			return err
		}
		fmt.Fprintf(&p.out, "  group %s: next due %s, unfinished %d, runs %d, removed %t\n", group, short(g.State.NextDue), g.State.Active, g.State.Runs, g.Removed)
	}
	return err
}
