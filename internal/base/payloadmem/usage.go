package payloadmem

// Usage counts the claims of one job.
type Usage struct {
	Waiting int
	Paying  int // granted, and counted in the pool
	Loading int // those of Paying whose size is not known yet
	Free    int // granted, and not counted: their data is small, or they await others
	// Fit is how many paying claims the job's share has room for, if they are like those that run. It is 0 if too
	// few have loaded their data to tell.
	Fit int
}

// Short delivers after a claim has begun to wait.
func (p *Pool) Short() <-chan struct{} { return p.short }

// HasWaiting reports whether any claim waits.
func (p *Pool) HasWaiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.turns.Len() > 0
}

// Usages returns the usage of each job that has claims.
func (p *Pool) Usages() map[string]Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := make(map[string]Usage, len(p.jobs))
	for id, job := range p.jobs {
		out[id] = p.usageOf(job)
	}
	return out
}

func (p *Pool) usageOf(job *jobShare) Usage {
	u := Usage{Waiting: job.waiting.Len()}
	var loaded, loadedCost int
	for e := job.granted.Front(); e != nil; e = e.Next() {
		c := e.Value.(*Claim)
		if c.charge > 0 {
			u.Paying++
		} else {
			u.Free++
		}
		if !c.isLoaded {
			u.Loading++
		} else if c.Size > Small {
			loaded++
			loadedCost += costOf(c.Size)
		}
	}
	switch {
	case loaded > 0 && loadedCost >= job.used/2:
		u.Fit = 1 + max(job.used+p.roomOfJob(job)-1, 0)/(loadedCost/loaded)
	case job.used == 0 && (u.Waiting > 1 || u.Free > 0) && !p.admitsAnotherJob(job.kind):
		u.Fit = 1 // other jobs have the memory, and one waiting claim is enough to keep this job's turn
	}
	return u
}

// TurnAway releases the newest waiting claims of a job, until it has at most keep claims or none waits. It answers
// them oldest first.
func (p *Pool) TurnAway(id string, keep int) {
	var claims []*Claim
	p.mu.Lock()
	if job := p.jobs[id]; job != nil {
		kept := job.granted.Len()
		for e := job.waiting.Front(); e != nil; e = e.Next() {
			if kept < keep {
				kept++
			} else {
				claims = append(claims, e.Value.(*Claim))
			}
		}
	}
	for _, c := range claims {
		p.release(c)
	}
	p.mu.Unlock()
	answer(claims, false)
}
