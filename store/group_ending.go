package store

// EndingNote is the note of the pause in which EndGroup does its work. It is stored, so it must not change.
const EndingNote = "EndGroup has not finished; call it again"

// IsEnding reports whether EndGroup has begun a pause. p may be nil.
func IsEnding(p *GroupPause) bool { return p.GetNote() == EndingNote }
