package lives

import (
	"hash/crc32"
	"maps"
)

// AbsentFor is how many short lives in a row must lack a handler, in place of one that waits for it in vain.
const AbsentFor = 20

// absentMax is how many handlers fit into the file. Further ones get their turn when the jobs of these are gone.
const absentMax = 150

func keyOf(handler string) uint32 { return crc32.ChecksumIEEE([]byte(handler)) }

// NotePresent takes the handlers that the previous process had at its end.
func (b *Notebook) NotePresent(handlers []string) {
	b.Edit(func(n *Notes) {
		for _, handler := range handlers {
			delete(n.Absent, keyOf(handler))
		}
	})
}

// NoteAbsent notes that this process waits for the program to register a handler. It reports whether AbsentFor
// processes in a row have done so in vain.
func (b *Notebook) NoteAbsent(handler string) (stays bool) {
	key := keyOf(handler)
	b.Edit(func(n *Notes) {
		if b.absentBefore == nil { // a handler for which nobody waits any more is forgotten
			b.absentBefore = map[uint32]int{}
			maps.Copy(b.absentBefore, n.Absent)
			n.Absent = map[uint32]int{}
		}
		if len(n.Absent) < absentMax {
			n.Absent[key] = min(b.absentBefore[key]+1, AbsentFor)
		}
		stays = b.absentBefore[key] == AbsentFor
	})
	return stays
}
