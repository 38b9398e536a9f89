package machine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func TestWhatGoesOnStandby(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job, trigger, then string // # stands for the number of the trigger
		want               int
	}{
		"Parallel":                      {job: "parallel=2", want: 3},
		"only a few for one result":     {job: "parallel=4", want: standbyPerResult},
		"a key":                         {job: "parallel=5 key=p limit=1", want: 2},
		"groups":                        {job: "parallel=2 each=1", trigger: "group=g#", want: 3},
		"a group that overlaps":         {job: "parallel=2 each=9", trigger: "group=g"},
		"replacements":                  {job: "parallel=2 each=1", trigger: "group=g# replace=yes"},
		"at most once":                  {job: "parallel=2 delivery=at_most_once"},
		"a limit on losses":             {job: "parallel=2 lost=3"},
		"a rate":                        {job: "parallel=2 key=p limit=5 rate=99 per=60"},
		"a pause after one failure":     {job: "parallel=2 pausing=yes"},
		"a pause after some":            {job: "parallel=2 failures=3"},
		"a start deadline":              {job: "parallel=2 deadline=99"},
		"a paused job":                  {job: "parallel=2", then: "pause job=j"},
		"a resume before they are back": {job: "parallel=2", then: "finish job=j exec=p2 as=succeeded standby=0.5\n> pause job=j\n> resume job=j", want: 2},
		"a lowered limit":               {job: "parallel=4", then: "put job=j parallel=2"},
		"another key":                   {job: "parallel=2 key=p limit=2", then: "put job=j parallel=2 key=q limit=1"},
		"a node without memory":         {job: "parallel=2", then: "limit id=a inc=1 jobs=j:2"},
		"a node that has gone quiet":    {job: "parallel=3", then: "put job=j parallel=2\n> hold id=a inc=1"},
		"a scheduled run that waits":    {job: "parallel=2 next=15", then: "fire job=j due=15 next=99 t=15"},
	} {
		t.Run(name, func(t *testing.T) {
			script := "> node id=a inc=1 room=9\n> level to=7\n> put job=j " + c.job + "\n"
			for i := range 12 {
				script += strings.ReplaceAll("> trigger job=j id=p# t=# "+c.trigger+"\n", "#", fmt.Sprint(i+1))
			}
			if c.then != "" {
				script += "> " + c.then + "\n"
			}
			out := play(t, script+"> finish job=j exec=p1 as=succeeded standby=1 t=20\n", true)
			if got := strings.Count(out, "on standby"); got != c.want {
				t.Errorf("%d attempts are on standby, want %d:\n%s", got, c.want, out)
			}
		})
	}
}

// TestRandomStandbys mixes results with all that can happen to attempts on standby and to early runs.
func TestRandomStandbys(t *testing.T) {
	t.Parallel()
	seeds := testlong.Size(2, 16)
	seen := 0
	for seed := range uint64(seeds) {
		p := &player{scenario: newScenario(t, seed), now: 1}
		for _, line := range []string{"node id=a inc=1 room=3", fmt.Sprint("level to=", 8-seed%2), "put job=j parallel=2 each=1 attempts=3", "put job=k key=p limit=2 next=2"} {
			p.line(strings.Fields(line))
		}
		for range 250 {
			var cmds []*command.Command
			for range 1 + p.pick(4) {
				p.now += 0.125
				words := strings.Fields(p.randomStandbyLine())
				cmd := p.command(words[0], arguments(words[1:]))
				cmd.Now = seconds(p.now)
				cmds = append(cmds, cmd)
			}
			p.entry(cmds...)
			if err := p.audit(); err != nil {
				t.Fatalf("seed %d, after %v: %v", seed, cmds, err)
			}
			sameDerived(t, p.f)
			seen += min(len(p.f.standbys), 1)
		}
		sameState(t, "restarts", dump(t, p.f.st), dump(t, replayRestarting(t, memoryStore(t), p.logs)))
	}
	if seen < 30*seeds {
		t.Errorf("only %d entries have left attempts on standby", seen)
	}
}

func (p *player) randomStandbyLine() string {
	one := func(of ...string) string { return of[p.pick(len(of))] }
	assigned := p.f.attempts.list(ledgerKey{}, func(assignee) bool { return true })
	switch n := p.pick(100); {
	case n < 10:
		node := one("a", "b")
		incarnation := uint64(1)
		if sess := p.f.sessions[node]; sess != nil {
			incarnation = sess.Incarnation
		}
		_, st := p.state("k")
		fire := fmt.Sprintf("fire job=k due=%s next=%v", short(st.NextDue), p.now+8)
		return one(fire, fire, "resume job=j", "resume job=j", "resume-group job=j group=x",
			one("pause job=j", "pause-group job=j group=x", fmt.Sprintf("expire id=%s inc=%d", node, incarnation)),
			"put job=j each=1 attempts=3 "+one("parallel=1", "parallel=2", "parallel=9")+one("", " key=p limit=2", " key=q limit=1"),
			fmt.Sprintf("node id=%s inc=%d room=3", node, incarnation+1), fmt.Sprintf("resolve id=%s inc=%d", node, incarnation))
	case n < 55 || len(assigned) == 0:
		return fmt.Sprintf("trigger job=j id=p%v %s", p.now, one("", "", "", "", "group=x", "group=y", one("group=z", "group=z replace=yes")))
	default:
		x := assigned[p.pick(len(assigned))]
		verb := "finish as=succeeded standby=1"
		if n < 65 {
			verb = one("back", "finish as=failed", "cancel", "cancel terminate=yes", "cancel waiting=yes")
		}
		return fmt.Sprintf("%s job=%s exec=%s", verb, x.job, x.exec)
	}
}

// auditStandbys checks that a job has the slots on a node that its attempts on standby there count on.
func auditStandbys(r *store.Reader, f *applier) error {
	for _, one := range f.attempts.list(ledgerKey{}, func(a assignee) bool { return a.listing.GetStandby() }) {
		x, err := r.Execution(one.job, one.exec)
		if err != nil {
			return err
		}
		slots := uint32(0)
		for _, a := range f.attempts[one.job] {
			if a.node == x.Node && a.incarnation == x.Incarnation && !a.listing.GetStandby() {
				slots++
			}
		}
		sess := f.sessions[x.Node]
		if lives := sess != nil && !sess.Expired && sess.Incarnation == x.Incarnation; x.Slot != "" || lives && slots < x.Standby {
			return fmt.Errorf("%v is on standby, and its job has %d slots", x, slots)
		}
	}
	return nil
}
