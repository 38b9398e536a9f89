package store

// The pauses of groups in all jobs exist from feature level 10 on.

// InAllJobs is the Notable.Selection of such a pause, and of its end.
const InAllJobs = "all jobs"

// appendAllJobsPauseKey appends allpauses/{group}.
func appendAllJobsPauseKey(key []byte, group string) []byte {
	return append(append(key, prefixAllJobsPauses...), group...)
}

// AllJobsPause reads the pause of a group in all jobs, nil if it has none.
func (r records) AllJobsPause(group string) (*GroupPause, error) {
	return read[GroupPause](r.src, appendAllJobsPauseKey(r.keyBuffer, group))
}

// PutAllJobsPause writes the pause of a group in all jobs.
func (t *Tx) PutAllJobsPause(group string, p *GroupPause) error {
	return t.Put(appendAllJobsPauseKey(t.keyBuffer, group), p)
}

// DeleteAllJobsPause removes the pause of a group in all jobs.
func (t *Tx) DeleteAllJobsPause(group string) error {
	return t.Delete(appendAllJobsPauseKey(t.keyBuffer, group))
}

// AllJobsPauses calls fn with the groups that are paused in all jobs, in the order of their names, from the name from on.
func (r records) AllJobsPauses(from string, fn func(group string, p *GroupPause) bool) error {
	return r.src.Scan([]byte(prefixAllJobsPauses), appendAllJobsPauseKey(nil, from), func(key []byte, decode func(Message) error) (bool, error) {
		p := &GroupPause{}
		if err := decode(p); err != nil {
			return false, err
		}
		return fn(string(key[len(prefixAllJobsPauses):]), p), nil
	})
}
