package jobseries

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos"
)

// ranked is what decides between jobs when not all get series.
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

func rank(j *chronos.Job) ranked {
	out := ranked{id: j.ID, class: inTrouble, failures: j.State.Failures}
	switch {
	case !slices.ContainsFunc(conditions, func(c condition) bool { return c.name != chronos.JobDeclared && c.holds(j) }):
		out.class = healthy
	case isDeclared(j):
		out.class = declaredInTrouble
	}
	return out
}

// compareRanks puts a job that keeps failing before the many that have failed once.
func compareRanks(a, b ranked) int {
	return cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(b.failures, a.failures), cmp.Compare(a.id, b.id))
}
