package memory

// FlushItemBytes is how many bytes of large values and of triggers make a flush due. A crowd changes the same
// records again and again, so it gains from rare flushes. A backlog that grows or shrinks does not, and would only fill
// the memory.
const FlushItemBytes = 4 << 20

// itemKinds are the kinds of records that only triggers and the runs of groups have.
var itemKinds = [][]byte{[]byte("keys/"), []byte("later/"), []byte("members/"), []byte("payloads/")}

// itemRecordBytes is what a record of these kinds counts toward FlushItemBytes. It also stands for the other
// records of its trigger.
const itemRecordBytes = 400

// itemLoad is what layers count toward FlushItemBytes.
type itemLoad struct {
	largeBytes       int
	written, deleted int // records of the itemKinds
}

func (load *itemLoad) count(changes []Change) {
	for i := range changes {
		if changes[i].Value == nil {
			load.deleted++
		} else {
			load.written++
		}
	}
}

// itemBytes returns the size of the large values and triggers that no flush has taken yet. Call it with p.mu locked.
//
// A queue whose items leave as fast as they come is like a crowd: with rare flushes, most items never reach Badger. So
// only its growth or decline counts, unless memory is scarce.
func (p *Pending) itemBytes() int {
	var sum itemLoad
	for _, l := range p.awaitingFlush {
		sum.largeBytes += l.items.largeBytes
		sum.written += l.items.written
		sum.deleted += l.items.deleted
	}
	records := sum.written + sum.deleted
	if p.KeepsQueues {
		records = max(sum.written-sum.deleted, sum.deleted-sum.written)
	}
	return sum.largeBytes + records*itemRecordBytes
}
