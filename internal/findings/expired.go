package findings

// An item that expires before its first attempt needs no repair, because the program has asked for that. But a job that
// loses much of its work in this way does not do its duty.

func (l *look) noteExpiredItem(x *execution) {
	if !x.Dismissed && x.Generation == x.job.state.Generation && l.age(x.EndedAt) < history {
		l.count(&x.job.expired, x, x.EndedAt)
		l.noteCasualty(x, expired)
	}
}

// checkExpired makes one finding of a job's expired items, if they are part of a heavy loss.
func (l *look) checkExpired(j *job) {
	if j.heavyHarms&expired == 0 {
		return
	}
	n := 0
	since := j.expired.last
	for _, c := range j.casualties {
		if c.harm == expired && c.began >= j.heavySince {
			n++
			since = min(since, c.ended)
		}
	}
	f := &Finding{Code: Dropped, Subject: j.expired.subject, Since: timeOf(since), isExpired: true}
	f.Text = sentence("%s of job %s expired before a first attempt", atLeast(l.isCut, plural(n, "item")), j.id)
	f.Text = withRemark(f.Text, muchIsAffected)
	all := f.repairMany(Selection{Job: j.id, Origin: "trigger", Status: []string{"missed"}}, risks{hasExpired: true, mayExpire: true})
	cure := "make the attempts faster, or raise Job.Parallel, Options.Concurrency or Job.Expires"
	if j.state.Paused || l.groupPause(j, j.expired.group) != nil {
		cure = "items also expire during a pause, so end that when you can"
	}
	f.Repair = all.withFirstStep(cure, all.settle())
	l.add(f)
}
