package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	mutantsFlag = flag.Int("mutants", 0, "with how many seeds at most each planted mistake is looked for; 0: not at all")
	quickFlag   = flag.Bool("quick", false, "only planted mistakes that are caught soon, each with the seed where it is caught soonest, in short simulations")
	mutantFlag  = flag.String("mutant", "", "only planted mistakes whose name matches this regular expression")
)

// A mutant is the library with a mistake in it, made when the test binary is built
// (go build -overlay): nothing of it is in the library, where a host could reach
// it. The text that is replaced has to be there, exactly once.
type mutant struct {
	name string
	file string
	old  string
	new  string
	args []string
	seed uint64 // with which a short simulation catches it most surely; 0: it takes a long one
}

var mutants = []mutant{
	{"a fire is dropped", "raftfsm/internal/machine/fire.go", "for _, run := range c.Runs {\n\t\tif s.reachedMaxRuns", "for _, run := range c.Runs {\n\t\tif run.Due/1e9%11 == 3 {\n\t\t\tcontinue\n\t\t}\n\t\tif s.reachedMaxRuns", nil, 1},
	{"an attempt is run twice", "handler.go", "return call.run(h)",
		"if a.Token%7 == 0 {\n\t\t\t_ = call.run(h)\n\t\t}\n\t\treturn call.run(h)", nil, 1},
	{"a checkpoint is forgotten when its attempt fails", "raftfsm/internal/machine/finish_attempt.go", "\te.reportRetry(job, c.Execution, x)", "\tx.HasCheckpoint = false\n\te.reportRetry(job, c.Execution, x)", nil, 3},
	{"a stale token is accepted", "raftfsm/internal/machine/finish_attempt.go", "x.Wait == onNode && x.Token == token", "x.Wait == onNode", []string{"-nodes", "3", "-faults", "cut off"}, 0},
	{"acknowledged writes are lost with the process", "", "", "", []string{"-lies", "10s"}, 0},
	{"Sync does not wait", "chronos.go", "return s.commits.Sync(ctx)", "return nil", []string{"-nodes", "3"}, 0},
	{"a follower does not wait for its own writes", "raftfsm/rpc_forward.go", "return results, index, n.awaitCommitted(ctx, index)", "return results, index, nil", []string{"-nodes", "3"}, 1},
	{"a node that is cut off goes on", "internal/agent/lease.go", "(isRenewed || a.node.LeadsAlone())", "(isRenewed || true)", []string{"-nodes", "3", "-faults", "cut off"}, 0},
	{"a command that is repeated is applied again", "raftfsm/internal/machine/execute_command.go", "raw, ok := e.m.answers.byID[[16]byte(c.Id)]\n\tif !ok {", "raw, ok := e.m.answers.byID[[16]byte(c.Id)]\n\tif !ok || true {", []string{"-nodes", "3"}, 0},
	{"what may run once is repeated", "raftfsm/internal/machine/lost_attempts.go", "case runsAtMostOnce(job):", "case runsAtMostOnce(job) && x.Losses > 1:", nil, 0},
	{"an overlap is not noticed", "raftfsm/internal/machine/overlap.go", "default:\n\t\treturn e.refuseOrWait(job, exec, x, overlap)", "default:\n\t\treturn e.start(job, exec, x)", nil, 0},
	{"a concurrency key has one place more", "raftfsm/internal/machine/concurrency_keys.go", "p.Taken >= uint64(def.ConcurrencyLimit)", "p.Taken > uint64(def.ConcurrencyLimit)", nil, 1},
	{"repeated attempts do not count against a rate", "raftfsm/internal/machine/rate_limits.go", "\treturn e.countStart(", "\tif x.Attempts > 1 {\n\t\treturn nil\n\t}\n\treturn e.countStart(", nil, 1},
	{"a label is not asked for", "raftfsm/internal/machine/placement.go", "return l.Key == want.key && l.Value == want.value", "return l.Key == want.key && l.Value == want.value || want.key == \"ssd\"", []string{"-nodes", "3"}, 1},
	{"an instant for every node leaves one out", "raftfsm/internal/machine/placement.go", "for _, target := range targets {\n", "for i, target := range targets {\n\t\tif i == 1 && e.applied.Index%5 == 0 {\n\t\t\tcontinue\n\t\t}\n", []string{"-nodes", "3"}, 1},
	{"an edit takes nothing back", "raftfsm/internal/machine/recall.go", "func (e *entry) recallAhead(job *jobState) error {", "func (e *entry) recallAhead(job *jobState) error {\n\tif job != nil {\n\t\treturn nil\n\t}", []string{"-nodes", "1"}, 2},
	{"a success does not count for the alarm", "raftfsm/internal/machine/overdue.go", "return max(st.LastSuccess, st.SucceedFrom) + def.SucceedWithin", "return st.SucceedFrom + def.SucceedWithin", []string{"-nodes", "1"}, 1},
	{"an alarm is not given", "internal/findings/overdue/reported.go", "if len(m.unreported) == 0 ||", "if len(m.unreported) < 5 ||", []string{"-nodes", "1"}, 1},
	{"tokens come again after a restore", "internal/backups/restore/prepare.go", "max(floor, ", "max(0*floor, ", nil, 1},
	{"a trigger is lost when its time comes", "raftfsm/internal/machine/trigger.go", "\t\tif err := e.startTrigger(job, t.Exec, x); err != nil {", "\t\tif t.At%2 == 0 {\n\t\t\tcontinue\n\t\t}\n\t\tif err := e.startTrigger(job, t.Exec, x); err != nil {", []string{"-nodes", "1"}, 1},
	{"an end is forgotten", "raftfsm/internal/machine/follow.go", "\te.newNotices = append(e.newNotices, notice)\n", "\tif notice.Parent.Sequence%5 != 0 {\n\t\te.newNotices = append(e.newNotices, notice)\n\t}\n", nil, 1},
	{"a group has room for one more", "raftfsm/internal/machine/groups.go", "return others == 0", "return others <= 1", []string{"-nodes", "1"}, 1},
	{"groups do not take turns", "raftfsm/internal/machine/groups.go", "return job.state.LastTurn\n", "return -job.state.LastTurn\n", []string{"-nodes", "1"}, 1},
	{"the oldest item of all groups goes first", "raftfsm/internal/machine/assign.go", "since = e.nextTurn(job)", "since = x.CreatedAt", []string{"-nodes", "1"}, 2},
	{"a pause does not hold groups", "raftfsm/internal/machine/hold.go", "isGrouped(x) || runsInParallel", "runsInParallel", []string{"-nodes", "1"}, 1},
	{"a replacement keeps the old payload", "raftfsm/internal/machine/replace_trigger.go", "\t\terr = e.tx.PutPayload(job.id, exec, c.Payload)\n", "", []string{"-nodes", "1"}, 1},
	{"what passed before a restore is not recorded", "internal/planner/stored_job.go", "return span, next.UnixNano(), nil", "return nil, next.UnixNano(), nil", nil, 1},
	{"a signal is accepted after its timeout", "raftfsm/internal/machine/signals.go", "case s.TimedOut, s.Until != never && s.Until <= cmp.Or(c.At, e.now):", "case false:", []string{"-nodes", "1"}, 1},
	{"a signal wakes nothing", "raftfsm/internal/machine/signals.go", "!waitsFor(x, store.Awaited_AWAITED_SIGNAL, c.Name)", "true", []string{"-nodes", "1"}, 1},
	{"a second signal replaces the first", "raftfsm/internal/machine/signals.go", "case s.Accepted:\n", "case s.Accepted && s.Size > 0:\n\t\treturn &command.Result{}, e.tx.PutSignalValue(job.id, exec, c.Name, c.Value)\n\tcase s.Accepted:\n", []string{"-nodes", "1"}, 1},
	{"a parent is not woken", "raftfsm/internal/machine/child_passes.go", "err = e.wakeParent(l)", "err = nil", []string{"-nodes", "1"}, 1},
	{"a parent does not wait for its children", "raftfsm/internal/machine/child_passes.go", "case x != nil && isUnfinished(x):", "case false:", []string{"-nodes", "1"}, 1},
	{"a failed child counts as a success", "raftfsm/internal/machine/child_passes.go", "l.Failed += uint64(member.Times)", "l.Succeeded += uint64(member.Times)", []string{"-nodes", "1"}, 1},
	{"a child is enqueued twice", "children.go", "for i := range w.count {", "for i := range w.count + 1 {\n\t\ti %= w.count", []string{"-nodes", "1"}, 1},
	{"an incomplete list of children is continued", "raftfsm/internal/machine/children.go", "case l.GetToken() != c.Token:", "case false:", []string{"-nodes", "1"}, 5},
	{"a cancel does not reach the children", "raftfsm/internal/machine/awaits.go", "if isCanceled {", "if isCanceled && false {", []string{"-nodes", "1"}, 1},

	{"a call has one item more", "raftfsm/internal/machine/fill_call.go", "size := int(job.definition().Batch.Size)", "size := int(job.definition().Batch.Size) + 1", inBatches, 1},
	{"a call does not count against a rate", "raftfsm/internal/machine/fill_call.go", "e.countStartForRate(job, opener.x)", "error(nil)", inBatches, 1},
	{"a retry overtakes an earlier one of its call", "raftfsm/internal/machine/fill_call.go", "g.Active == 1 || !keepsOrder(def, x)", "g.Active >= 1", inBatches, 1},
	{"a poisonous item costs the others attempts", "raftfsm/internal/machine/finish_attempt.go", "return !c.Snooze && !c.Spared", "return !c.Snooze", inBatches, 6},
}

// inBatches has TestBatches look for a mistake. The other mutants run without BatchQueues, whose load would shift the
// moments at which their seeds catch them.
var inBatches = []string{"-test.run", "TestBatches$", "-nodes", "1"}

// TestMutants plants one mistake after the other, and looks with how many seeds the
// simulation sees it.
func TestMutants(t *testing.T) {
	if *mutantsFlag == 0 {
		t.Skip("it builds the library a dozen times: -mutants N")
	}
	wanted, err := regexp.Compile(*mutantFlag)
	if err != nil {
		t.Fatal(err)
	}
	chosen := slices.DeleteFunc(slices.Clone(mutants), func(m mutant) bool {
		return !wanted.MatchString(m.name) || *quickFlag && m.seed == 0
	})
	if len(chosen) == 0 {
		t.Fatalf("no planted mistake matches %q", *mutantFlag)
	}
	for _, m := range chosen {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			binary := m.build(t)
			built := time.Since(began)
			for n := 1; n <= *mutantsFlag; n++ {
				if seen, found := m.look(t, binary, n); found {
					t.Logf("caught with %d seeds, built in %v, seen after %v: %s", n, built.Round(time.Second), (time.Since(began) - built).Round(time.Second), seen)
					return
				}
			}
			t.Errorf("not caught with %d seeds", *mutantsFlag)
		})
	}
}

// look runs the n-th simulation with a mutant, and answers what was seen of it. The
// quick ones have one plan, because runs of a plan differ, too.
func (m mutant) look(t *testing.T, binary string, n int) (seen string, found bool) {
	seed, length, limit := *seedFlag+uint64(n-1), "0.03", "5m"
	if *quickFlag {
		seed, length, limit = m.seed, "0.01", "2m"
	}
	args := append([]string{"-test.run", "TestSim$", "-test.timeout", "20m", "-seeds", "1", "-seed", fmt.Sprint(seed), "-profile", "dense", "-hours", length, "-limit", limit}, m.args...)
	out, err := exec.CommandContext(t.Context(), binary, args...).CombinedOutput()
	switch {
	case err == nil:
		return "", false
	case strings.Contains(string(out), "it takes too long"):
		t.Logf("seed %d took too long", seed)
		return "", false
	case !strings.Contains(string(out), "violations"):
		t.Fatalf("it failed otherwise: %v\n%.3000s", err, out)
	}
	return sight(string(out)), true
}

// sight is the first thing that a simulation says is wrong.
func sight(out string) string {
	_, found, _ := strings.Cut(out, "violations\n")
	first, _, _ := strings.Cut(strings.TrimSpace(found), "\n")
	return first[:min(len(first), 200)]
}

// TestMutantsFit: each mistake still finds the place where it is to be planted.
func TestMutantsFit(t *testing.T) {
	for _, m := range mutants {
		if m.file != "" {
			m.target(t)
		}
	}
}

// target is the file that a mistake is planted in.
func (m mutant) target(t *testing.T) (path, text string) {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", "..", m.file))
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(b), m.old); n != 1 {
		t.Errorf("%s: %s has the text to be replaced %d times: the mutant needs mending", m.name, m.file, n)
	}
	return path, string(b)
}

func (m mutant) build(t *testing.T) string {
	dir := t.TempDir()
	args := []string{"test", "-c", "-o", filepath.Join(dir, "mutant.test")}
	if m.file != "" {
		path, text := m.target(t)
		changed := filepath.Join(dir, "mutant.go")
		overlay, _ := json.Marshal(map[string]any{"Replace": map[string]string{path: changed}})
		for name, content := range map[string]string{changed: strings.Replace(text, m.old, m.new, 1), filepath.Join(dir, "overlay.json"): string(overlay)} {
			if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		args = append(args, "-overlay", filepath.Join(dir, "overlay.json"))
	}
	out, err := exec.CommandContext(t.Context(), "go", append(args, ".")...).CombinedOutput()
	if err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return filepath.Join(dir, "mutant.test")
}
