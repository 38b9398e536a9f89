package store

// PutSweep writes sweeps/{job}.
func (t *Tx) PutSweep(job string, s *Sweep) error { return t.Put([]byte(prefixSweeps+job), s) }

// DeleteSweep removes sweeps/{job}.
func (t *Tx) DeleteSweep(job string) error { return t.Delete([]byte(prefixSweeps + job)) }

// Sweeps calls fn with each job that has a sweep, in the order of IDs.
func (r records) Sweeps(fn func(job string, s *Sweep) (bool, error)) error {
	return r.src.Scan([]byte(prefixSweeps), nil, func(key []byte, decode func(Message) error) (bool, error) {
		s := &Sweep{}
		if err := decode(s); err != nil {
			return false, err
		}
		return fn(string(key[len(prefixSweeps):]), s)
	})
}
