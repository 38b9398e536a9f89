package metrics

import "cmp"

// ranked has the properties by which jobs are sorted when not all of them get series.
type ranked struct {
	id       string
	class    class
	failures int
}

// class orders jobs by how much an operator needs to see them.
type class int

const (
	declaredInTrouble class = iota
	inTrouble
	healthy
)

func rank(j *Job) ranked {
	out := ranked{id: j.ID, class: inTrouble, failures: max(j.State.Failures, j.Unrepaired)}
	switch {
	case !j.failing() && !j.overdue():
		out.class = healthy
	case j.declared():
		out.class = declaredInTrouble
	}
	return out
}

// compareRanks orders jobs by class, then by most failures, then by ID. So a job that keeps failing comes
// before the many jobs that have failed once.
func compareRanks(a, b ranked) int {
	return cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(b.failures, a.failures), cmp.Compare(a.id, b.id))
}
