package store

// EndingNote is the note of the pause in which EndGroup does its work. It is stored, so it must not change.
const EndingNote = "EndGroup has not finished; call it again"
