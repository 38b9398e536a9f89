package store

import (
	"fmt"
	"strings"
	"testing"
)

// On 32 bits, a table must fit into the first buffer of its builder. Small records between those of just
// over one or two blocks take the most of that buffer.
func TestTablesOfWastefulRecords(t *testing.T) {
	if !Narrow {
		t.Skip("only 32-bit systems have the overflow: make test-386")
	}
	s := open(t, Options{InMemory: true})
	for batch := range 60 {
		change(t, s, func(tx *Tx) error {
			for i := range 300 {
				size := []int{0, 4400, 0, 8750}[i%4]
				if err := tx.PutJob(fmt.Sprintf("job-%03d-%03d", i/4, batch*4+i%4), &Job{Version: 1, Note: strings.Repeat("x", size)}); err != nil {
					return err
				}
			}
			return nil
		})
		flush(t, s)
	}
	if err := s.Verify(t.Context()); err != nil || len(s.live().db.Tables()) == 0 {
		t.Errorf("%d tables: %v", len(s.live().db.Tables()), err)
	}
}
