package lives

import (
	"hash/crc32"
	"maps"
)

// LikeAMinute is how many short lives in a row stand in for one that lasts a minute.
const LikeAMinute = 20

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

// StaysAbsent notes that this process waits for the program to register a handler. It reports whether LikeAMinute
// processes in a row have done so in vain.
func (b *Notebook) StaysAbsent(handler string) (stays bool) {
	key := keyOf(handler)
	b.Edit(func(n *Notes) {
		if b.absentBefore == nil { // a handler for which nobody waits any more is forgotten
			b.absentBefore = map[uint32]int{}
			maps.Copy(b.absentBefore, n.Absent)
			n.Absent = map[uint32]int{}
		}
		if len(n.Absent) < absentMax {
			n.Absent[key] = min(b.absentBefore[key]+1, LikeAMinute)
		}
		stays = b.absentBefore[key] == LikeAMinute
	})
	return stays
}
