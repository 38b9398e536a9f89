package civil

import (
	"os"
	"strings"
	"testing"
	"time"
)

// TestZoneTables checks what the search relies on: periods follow each other,
// and changes of the offset lie two days apart, so that one neighbour is all
// that matters to a civil time.
func TestZoneTables(t *testing.T) {
	names, err := os.ReadFile("../testdata/zones.txt")
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(string(names)) {
		if _, err := time.LoadLocation(name); err != nil {
			t.Logf("not on this machine: %v", err)
			continue
		}
		zone, problem := LoadZone(name)
		if problem != nil {
			t.Fatal(problem)
		}
		last := Period{End: 0, Offset: PeriodAt(zone, 0).Offset}
		change := int64(-Forever)
		for last.End < LastSecond {
			p := PeriodAt(zone, last.End)
			if p.End <= last.End {
				t.Fatalf("%s: period %+v after %+v", name, p, last)
			}
			if p.Offset != last.Offset {
				if last.End-change < Margin {
					t.Fatalf("%s: changes at %d and %d", name, change, last.End)
				}
				change = last.End
			}
			last = p
		}
	}
}
