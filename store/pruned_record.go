package store

const keyPruned = prefixPruned + "all"

// Pruned reads pruned/all, nil if retention has removed no execution since feature level 6.
func (r records) Pruned() (*Pruned, error) { return read[Pruned](r.src, []byte(keyPruned)) }

// PutPruned writes pruned/all.
func (t *Tx) PutPruned(p *Pruned) error { return t.Put([]byte(keyPruned), p) }
