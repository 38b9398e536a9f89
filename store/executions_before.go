package store

import "bytes"

// ExecutionsBefore calls fn with the executions of a job whose keys are lower than before, latest due
// first, with the writes of this transaction. fn may not write.
func (t *Tx) ExecutionsBefore(job, before string, fn func(exec string, x *Execution) (bool, error)) error {
	if t.ended != nil {
		return t.ended
	}
	prefix, end := jobPrefix(prefixExecutions, job), executionKey(job, before)
	own := t.cache.dirtyWithPrefix(prefix, prefix)
	for len(own) > 0 && bytes.Compare(own[len(own)-1].key(), end) > 0 {
		own = own[:len(own)-1]
	}
	sc, err := t.view.Scan(prefix, end, true, runOf(own))
	if err != nil {
		return err
	}
	defer sc.Close()
	t.scans++
	defer func() { t.scans-- }()
	return sc.Each(func(key []byte, decode func(Message) error) (bool, error) {
		if bytes.Equal(key, end) {
			return true, nil
		}
		x := &Execution{}
		if err := decode(x); err != nil {
			return false, err
		}
		return fn(string(key[len(prefix):]), x)
	})
}
