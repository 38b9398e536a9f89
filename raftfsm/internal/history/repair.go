package history

// Describe returns what most bytes of a job are, and what frees them.
func (u Usage) Describe() (what, repair string) {
	switch main := u.Main(); {
	case main == Due && u.Paused:
		return "work that its pause holds", "chronos resume " + u.Job
	case main == Due:
		return "its backlog", "let the backlog run, because canceling frees nothing; to see what it waits for, run: chronos why " + u.Job
	case main == Delayed:
		return "delayed or sleeping items", "enlarge the volume, or enqueue these items later or with smaller payloads"
	case main == Failed && u.MayExpire:
		return "failed executions", "mend the cause and run: chronos redrive " + u.Job + " --all; for those that are past Job.Expires, shorten Retention.Age"
	case main == Failed:
		return "failed executions", "mend the cause and run: chronos redrive " + u.Job + " --all"
	case main == Versions:
		return "old versions", "set the job's Retention.Versions"
	case main == Schedules:
		return "schedules of groups", "enlarge the volume, or give these schedules smaller payloads and outputs"
	case u.HasRetention:
		return "ended executions", "shorten its Retention.Age, or set neither Age nor Count, so that old successes make room by themselves"
	}
	// With an age, it keeps whole records, which take five times as much as bare keys.
	return "keys, and executions that must stay", "enlarge the volume, or give the job a Retention.Age of at most three days, after which its keys expire, too"
}
