package machine

// A detour moves an execution from one queue to another, and starts nothing: a pause holds it, a resume
// releases it, or no node can run it. No free slot or capacity limits how many follow each other. So detours
// get only a part of an entry's budget, and a job only a part of that. The rest is left for other jobs.
const (
	detoursPerJob   = 200
	detoursPerEntry = 3 * detoursPerJob
)

// detours counts the detours of a log entry, and lists what it leaves to the next one.
type detours struct {
	total      int
	byJob      map[string]int
	jobs, keys []string // whose queues the next entry has to look at
}

// mayTakeDetour reports whether this log entry may move another execution of a job.
func (e *entry) mayTakeDetour(job string) bool {
	return e.detours.total < detoursPerEntry && e.detours.byJob[job] < detoursPerJob
}

// takeDetour counts a detour of a job's execution, unless the log entry may make no more.
//
// The last detour asks for another entry, and a refused one does not. A restarted node looks at more
// queues than the others, so it may refuse more, and must come to the same result.
func (e *entry) takeDetour(job string) bool {
	if !e.mayTakeDetour(job) {
		return false
	}
	if e.detours.byJob == nil {
		e.detours.byJob = map[string]int{}
	}
	e.detours.total++
	addToCount(e, e.detours.byJob, job, +1)
	if !e.mayTakeDetour(job) {
		e.continueInNextEntry()
	}
	return true
}

// revisitJob has the next log entry look at the queues of a job.
func (e *entry) revisitJob(job string) {
	e.detours.jobs = append(e.detours.jobs, job)
	e.continueInNextEntry()
}

// revisitKey has the next log entry look at the queues of a concurrency key, which this one has not finished.
func (e *entry) revisitKey(key string) { e.detours.keys = append(e.detours.keys, key) }

// passOnRevisits marks the queues that this log entry leaves to the next one.
func (e *entry) passOnRevisits() {
	for _, job := range e.detours.jobs {
		e.m.jobsToRecheck[job] = true
	}
	for _, key := range e.detours.keys {
		e.m.keysToRecheck[key] = true
	}
}
