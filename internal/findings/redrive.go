package findings

import (
	"cmp"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/store"
)

// A redrive by ID ignores Job.Expires, a bulk redrive leaves expired work, and both keep the errors of failed steps. So the
// advice to redrive depends on the executions. People follow it hours after it was printed, which is why its commands have
// filters, and no list of what is safe now.

// risks says what a plain redrive would do to some executions. Each execution sets exactly one of the first three fields.
type risks struct {
	hasPlain     bool // nothing speaks against it
	hasExpired   bool // they are too late to run
	hasKeptSteps bool // it has already failed for them, and would fail again
	mayExpire    bool // a job of theirs has Expires
}

func (l *look) risksOf(x *execution) risks {
	r := risks{mayExpire: x.job.def.Expires > 0}
	var err error
	if r.mayExpire {
		r.hasExpired, err = l.obligations.HasExpired(l.r, x.job.id, x.Execution, l.now)
		l.err = cmp.Or(l.err, err) // it costs nothing, because needsRepair has read the job
	}
	if x.HasCheckpoint && x.AttemptsBeforeRedrive > 0 && !r.hasExpired {
		r.hasKeptSteps, err = ledger.HasKeptSteps(l.r, x.job.id, x.key, x.Execution)
		l.noteRead(err)
		l.cost += recordCost // steps are often larger than a record
	}
	r.hasPlain = !r.hasExpired && !r.hasKeptSteps
	return r
}

func (r *risks) add(more risks) {
	r.hasPlain = r.hasPlain || more.hasPlain
	r.hasExpired = r.hasExpired || more.hasExpired
	r.hasKeptSteps = r.hasKeptSteps || more.hasKeptSteps
	r.mayExpire = r.mayExpire || more.mayExpire
}

func (r risks) haveAllExpired() bool { return r.hasExpired && !r.hasPlain && !r.hasKeptSteps }

// A repair has the advice for the executions of a finding.
type repair struct {
	risks
	selected  string // the arguments by which the command selects them
	dismissed string // the same for a dismissal
	isOne     bool   // those are an ID, and no filters
}

func (f *Finding) repairOne(id string, r risks) repair {
	f.risks = r
	return repair{risks: r, selected: id, dismissed: id, isOne: true}
}

// repairMany gives f the selection of what the repair redrives, or else of what it dismisses.
func (f *Finding) repairMany(s Selection, r risks) repair {
	f.risks = r
	args := f.setSelection(s)
	if expired := r.haveAllExpired(); r.mayExpire {
		f.Selection.Expired = &expired
	}
	f.Selection.KeptSteps = r.hasKeptSteps && !r.hasPlain
	return repair{risks: r, selected: args, dismissed: args}
}

// withFirstStep puts a step before the commands of the repair.
func (r repair) withFirstStep(step, commands string) string {
	if r.haveAllExpired() || r.hasKeptSteps { // they begin with an explanation
		return step + "; " + commands
	}
	return step + ", then: " + commands
}

const pastExpires = "the work is past Job.Expires"

// redrive returns the commands that run what has not expired.
func (r repair) redrive() string {
	plain := "chronos redrive " + r.selected
	if r.mayExpire && r.isOne {
		plain += " --unexpired"
	}
	const risk = "a redrive has kept the errors of failed steps; to repeat those steps, even if a fallback has done their work: "
	switch {
	case !r.hasKeptSteps:
		return plain
	case r.isOne:
		return risk + plain + " --failed-steps"
	case r.hasPlain:
		return risk + plain + " --kept-steps --failed-steps; for the others: " + plain
	}
	return risk + plain + " --kept-steps --failed-steps"
}

// settle returns the commands that end the finding without giving up work that can still run.
func (r repair) settle() string {
	dismissal := "chronos dismiss " + r.dismissed
	if !r.isOne {
		dismissal += " --expired"
	}
	switch {
	case r.haveAllExpired():
		return pastExpires + ", so accept its loss: " + dismissal
	case r.hasExpired:
		return r.redrive() + "; then accept what is past Job.Expires: " + dismissal
	}
	return r.redrive()
}

// redriveOrDismiss is settle, and offers the dismissal unless that has one.
func (r repair) redriveOrDismiss() string {
	if r.hasExpired {
		return r.settle()
	}
	return r.settle() + "; or accept it: chronos dismiss " + r.dismissed
}

// checkKindsForExpires marks the failures that may get a repair of their whole kind, if any job of that kind has Expires. That
// job may be healthy now, and have failed when somebody follows the advice.
func (l *look) checkKindsForExpires() {
	failing := map[string][]*Finding{}
	for _, f := range l.found {
		if f.Code == Failing && f.Subject.Kind != "" {
			failing[f.Subject.Kind] = append(failing[f.Subject.Kind], f)
		}
	}
	for name, all := range failing {
		if len(all) > separateMax && l.mayHaveExpires(l.kindsByName[name]) {
			for _, f := range all {
				f.kindHasExpires = true
			}
		}
	}
}

// mayHaveExpires reports whether a job of a kind has Expires, or the kind has too many jobs to tell.
func (l *look) mayHaveExpires(k *kind) (may bool) {
	if k.Counts[store.TallyJobs] > rememberedMax {
		return true
	}
	l.noteRead(l.r.JobsOfKind(k.Number, "", func(id string) bool {
		j := l.job(id)
		may = j != nil && j.def.Expires > 0
		return !may
	}))
	return may
}
