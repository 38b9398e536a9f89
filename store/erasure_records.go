package store

// The records of erasures exist from feature level 6 on. erasures/ says who has erased how much, and
// indexes/erasures says when the nodes purge their files. A backup has only erasures/.

var keyErasureRounds = []byte(prefixIndexes + "erasures")

// erasureKey returns the key erasures/{number}.
func erasureKey(id ChangeID) []byte { return id.append([]byte(prefixErasures)) }

// Erasure reads erasures/{number}.
func (r records) Erasure(id ChangeID) (*Erasure, error) { return read[Erasure](r.src, erasureKey(id)) }

// PutErasure writes erasures/{number}.
func (t *Tx) PutErasure(id ChangeID, e *Erasure) error { return t.Put(erasureKey(id), e) }

// DeleteErasure removes erasures/{number}.
func (t *Tx) DeleteErasure(id ChangeID) error { return t.Delete(erasureKey(id)) }

// Erasures calls fn with the erasures, oldest first.
func (r records) Erasures(fn func(ChangeID, *Erasure) bool) error {
	return r.src.Scan([]byte(prefixErasures), nil, erasuresTo(fn))
}

// ErasuresReverse calls fn with the erasures whose numbers are at most from, newest first.
func (r *Reader) ErasuresReverse(from ChangeID, fn func(ChangeID, *Erasure) bool) error {
	return r.ScanReverse([]byte(prefixErasures), erasureKey(from), erasuresTo(fn))
}

// erasuresTo returns the callback of a scan that decodes erasures for fn.
func erasuresTo(fn func(ChangeID, *Erasure) bool) func(key []byte, decode func(Message) error) (bool, error) {
	return func(key []byte, decode func(Message) error) (bool, error) {
		number, err := numberAtEnd(key)
		if err != nil {
			return false, err
		}
		e := &Erasure{}
		if err := decode(e); err != nil {
			return false, err
		}
		return fn(ChangeID(number), e), nil
	}
}

// ErasureRounds reads indexes/erasures, nil if nothing was ever erased.
func (r records) ErasureRounds() (*ErasureRounds, error) {
	return read[ErasureRounds](r.src, keyErasureRounds)
}

// PutErasureRounds writes indexes/erasures.
func (t *Tx) PutErasureRounds(rounds *ErasureRounds) error { return t.Put(keyErasureRounds, rounds) }
