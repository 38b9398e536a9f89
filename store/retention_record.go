package store

const keyRetention = prefixRetention + "last"

// Retention reads retention/last, nil if no program has set a limit beyond the defaults since feature level 10.
func (r records) Retention() (*Retention, error) { return read[Retention](r.src, []byte(keyRetention)) }

// PutRetention writes retention/last.
func (t *Tx) PutRetention(r *Retention) error { return t.Put([]byte(keyRetention), r) }
