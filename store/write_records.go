package store

// empty is the value of an index entry, whose key has all information.
var empty = &Reference{}

// putUncached writes a record that is rarely read again, and so leaves the cache at the commit.
func (t *Tx) putUncached(key []byte, m Message) error {
	if err := t.Put(key, m); err != nil {
		return err
	}
	t.evictAfterCommit(key)
	return nil
}

// PutJob writes jobs/{id}.
func (t *Tx) PutJob(id string, j *Job) error { return t.Put(t.tempJobKey(prefixJobs, id), j) }

// DeleteJob removes jobs/{id}.
func (t *Tx) DeleteJob(id string) error { return t.Delete(t.tempJobKey(prefixJobs, id)) }

// PutVersion writes version n of a job's definition.
func (t *Tx) PutVersion(job string, n uint64, v *Version) error {
	return t.putUncached(versionKey(job, n), v)
}

// StoreFirstVersion saves version 1 of a job, and who created it, in the job's history. Call it before an
// edit: to save space, a new job has both only in its own record, which the edit overwrites.
func (t *Tx) StoreFirstVersion(job string) error {
	if err := t.saveCreationBeforeEdit(job); err != nil {
		return err
	}
	if stored, err := t.value(versionKey(job, 1)); err != nil || stored != nil {
		return err
	}
	v, err := t.uneditedVersion(job)
	if err != nil || v == nil { // nil: this is not the first edit
		return err
	}
	return t.PutVersion(job, 1, v)
}

// DeleteVersion removes versions/{job}/{version}.
func (t *Tx) DeleteVersion(job string, n uint64) error { return t.Delete(versionKey(job, n)) }

// PutSchedule writes schedule/{job}.
func (t *Tx) PutSchedule(job string, s *Schedule) error {
	return t.Put(t.tempJobKey(prefixSchedule, job), s)
}

// ReuseSchedule caches s, which the caller has just written with PutSchedule, so that the next
// TakeSchedule of this job need not decode it. The cache holds a few such records. The caller must
// not use s afterwards.
func (t *Tx) ReuseSchedule(job string, s *Schedule) {
	if t.endErr != nil {
		return
	}
	if c := t.cache.find(t.tempJobKey(prefixSchedule, job)); c != nil {
		t.cache.schedules.keep(c, s)
	}
}

// DeleteSchedule removes schedule/{job}.
func (t *Tx) DeleteSchedule(job string) error { return t.Delete(t.tempJobKey(prefixSchedule, job)) }

// PutExecution writes executions/{job}/{exec}.
func (t *Tx) PutExecution(job, exec string, x *Execution) error {
	key := t.tempKey(prefixExecutions, job, exec)
	if hasEnded := x.Status != Status_STATUS_PENDING; hasEnded {
		return t.putUncached(key, x)
	}
	return t.Put(key, x)
}

// DeleteExecution removes executions/{job}/{exec}.
func (t *Tx) DeleteExecution(job, exec string) error {
	return t.Delete(t.tempKey(prefixExecutions, job, exec))
}

// NoExecution promises that the record executions/{job}/{exec} does not exist. Before the first write
// of a record, the transaction has to read the old one. With this promise it does not, which makes
// creating records faster. The caller must be sure, for example because the ID is new: otherwise the
// state's digest becomes wrong, and the state counts as damaged.
func (t *Tx) NoExecution(job, exec string) error {
	return t.assumeAbsent(t.tempKey(prefixExecutions, job, exec))
}

// NoActive promises that active/{job}/{exec} does not exist, which saves a read; see NoExecution.
func (t *Tx) NoActive(job, exec string) error {
	return t.assumeAbsent(t.tempKey(prefixActive, job, exec))
}

// NoDue promises that the due index does not have an entry, which saves a read; see NoExecution.
func (t *Tx) NoDue(e DueEntry) error { return t.assumeAbsent(appendDueKey(t.keyBuffer, e)) }

// NoSchedule promises that schedule/{job} does not exist, which saves a read; see NoExecution.
func (t *Tx) NoSchedule(job string) error { return t.assumeAbsent(t.tempJobKey(prefixSchedule, job)) }

// NoVersion promises that versions/{job}/{n} does not exist, which saves a read; see NoExecution.
func (t *Tx) NoVersion(job string, n uint64) error { return t.assumeAbsent(versionKey(job, n)) }

// NoWaiting promises that no queue has an entry, which saves a read; see NoExecution.
func (t *Tx) NoWaiting(w WaitingEntry) error { return t.assumeAbsent(appendWaitingKey(t.keyBuffer, w)) }

// EvictJob drops the records of a job from the transaction cache at the end of the transaction. Call it if
// the job is not due soon. Otherwise many jobs fill the cache with records that nobody reads.
func (t *Tx) EvictJob(job string, s *Schedule) {
	if t.endErr == nil {
		t.cache.resting = append(t.cache.resting, DueEntry{At: s.NextDue, Kind: DueTick, Job: job})
	}
}

// PutLock writes locks/{job}, or locks/{job}@{node}.
func (t *Tx) PutLock(job string, l *Lock) error { return t.Put(lockKey(job), l) }

// DeleteLock removes locks/{job}.
func (t *Tx) DeleteLock(job string) error { return t.Delete(lockKey(job)) }

// PutHeld writes held/{name}, a lock that the program has acquired.
func (t *Tx) PutHeld(name string, h *Held) error { return t.Put(heldKey(name), h) }

// DeleteHeld removes held/{name}, a lock that the program had acquired.
func (t *Tx) DeleteHeld(name string) error { return t.Delete(heldKey(name)) }

// PutPlaces writes places/{concurrency key}: its taken slots, and the starts that count against its
// rate.
func (t *Tx) PutPlaces(key string, p *Places) error { return t.Put(placesKey(key), p) }

// DeletePlaces removes places/{concurrency key}, which counts its slots and starts.
func (t *Tx) DeletePlaces(key string) error { return t.Delete(placesKey(key)) }

// PutActive writes active/{job}/{exec}, in the index of unfinished executions.
func (t *Tx) PutActive(job, exec string, a *Active) error {
	return t.Put(t.tempKey(prefixActive, job, exec), a)
}

// DeleteActive removes active/{job}/{exec} from the index of unfinished executions.
func (t *Tx) DeleteActive(job, exec string) error {
	return t.Delete(t.tempKey(prefixActive, job, exec))
}

// PutDue adds an entry to the due index.
func (t *Tx) PutDue(e DueEntry) error { return t.Put(appendDueKey(t.keyBuffer, e), empty) }

// DeleteDue removes an entry from the due index.
func (t *Tx) DeleteDue(e DueEntry) error { return t.Delete(appendDueKey(t.keyBuffer, e)) }

// PutWaiting adds an entry to the waiting queue.
func (t *Tx) PutWaiting(w WaitingEntry) error { return t.Put(appendWaitingKey(t.keyBuffer, w), empty) }

// DeleteWaiting removes an entry from the waiting queue.
func (t *Tx) DeleteWaiting(w WaitingEntry) error { return t.Delete(appendWaitingKey(t.keyBuffer, w)) }

// PutSession writes nodes/{id}.
func (t *Tx) PutSession(node string, s *Session) error { return t.Put(nodeKey(node), s) }

// DeleteSession removes nodes/{id}.
func (t *Tx) DeleteSession(node string) error { return t.Delete(nodeKey(node)) }

// PutTriggerKey writes keys/{job}/{key}, which maps the idempotency key of a trigger to its execution.
func (t *Tx) PutTriggerKey(job, key, exec string) error {
	return t.Put(triggerKey(job, key), &Reference{Execution: exec})
}

// DeleteTriggerKey removes keys/{job}/{key}.
func (t *Tx) DeleteTriggerKey(job, key string) error { return t.Delete(triggerKey(job, key)) }

// PutPayload writes payloads/{job}/{exec}.
func (t *Tx) PutPayload(job, exec string, data []byte) error {
	return t.Put(t.tempKey(prefixPayloads, job, exec), &Payload{Data: data})
}

// DeletePayload removes payloads/{job}/{exec}.
func (t *Tx) DeletePayload(job, exec string) error {
	return t.Delete(t.tempKey(prefixPayloads, job, exec))
}

// PutResults writes results/{index}: the results of a log entry's commands, to answer repeated ones.
func (t *Tx) PutResults(index uint64, a *Answers) error { return t.Put(resultKey(index), a) }

// DeleteResults removes results/{index}.
func (t *Tx) DeleteResults(index uint64) error { return t.Delete(resultKey(index)) }

// PutLogs writes logs/{job}/{exec}.
func (t *Tx) PutLogs(job, exec string, l *Logs) error { return t.Put(logsKey(job, exec), l) }

// DeleteLogs removes logs/{job}/{exec}.
func (t *Tx) DeleteLogs(job, exec string) error { return t.Delete(logsKey(job, exec)) }

// PutBackfill writes backfills/{job}/{number}.
func (t *Tx) PutBackfill(job string, c *BackfillCount) error {
	return t.Put(appendBackfillKey(t.keyBuffer, job, c.Number), c)
}

// DeleteBackfill removes backfills/{job}/{number}.
func (t *Tx) DeleteBackfill(job string, number uint64) error {
	return t.Delete(appendBackfillKey(t.keyBuffer, job, number))
}
