package commit

import (
	"testing"
	"testing/synctest"
	"uuid"
)

func TestCommandIDsKeepTheirOrderWhenTheClockGoesBack(t *testing.T) {
	last := CommandID()
	synctest.Test(t, func(t *testing.T) { // the clock stands still, in the year 2000
		for range 10_000 { // more than the 4,096 fractions of a millisecond
			id := CommandID()
			if id.Compare(last) <= 0 || [8]byte(id[8:]) == [8]byte(last[8:]) {
				t.Fatalf("%v follows %v; want a later ID with other random bytes", id, last)
			}
			if !isVersion7(id) {
				t.Fatalf("%v is no UUID of version 7", id)
			}
			last = id
		}
	})
}

func isVersion7(id uuid.UUID) bool { return id[6]>>4 == 7 && id[8]>>6 == 0b10 }
