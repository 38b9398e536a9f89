package faults

import (
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// lateStarts is how long after their instants first attempts of scheduled
// executions began. Nothing is demanded of it.
type lateStarts struct {
	all         []time.Duration
	undisturbed []time.Duration // due when no node had died in the last five seconds
}

// measureLateStarts measures how long after its due time the first attempt of each scheduled execution
// started. It also lists separately those that were due over five seconds after the test last
// killed a node.
func measureLateStarts(k *checker) *lateStarts {
	s := &lateStarts{}
	scheduled := map[string]bool{}
	for _, j := range k.dump.Jobs {
		for _, r := range j.Rows {
			scheduled[r.ID] = r.Origin == chronos.OriginSchedule
		}
	}
	lastKillAt := int64(0)
	for _, e := range k.journal {
		if e.Kind == "kill" {
			lastKillAt = e.T
		}
		if e.Kind != "start" || e.Attempt != 1 || !scheduled[e.Exec] {
			continue
		}
		late := time.Duration(e.T - e.Due)
		s.all = append(s.all, late)
		if e.Due > lastKillAt+int64(5*time.Second) {
			s.undisturbed = append(s.undisturbed, late)
		}
	}
	return s
}

func (s *lateStarts) String() string {
	return fmt.Sprintf("lateness of first starts: %s\n… of those due when nobody had died for 5 s: %s", distribution(s.all), distribution(s.undisturbed))
}
