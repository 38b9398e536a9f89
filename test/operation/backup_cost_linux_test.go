package operation

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var customers = flag.Int("customers", 0, "customers in the backup of TestCostPerCustomer, each with one reminder; 0 skips it")

// TestCostPerCustomer measures the size of a backup of waiting reminders, and the time to write and restore it.
func TestCostPerCustomer(t *testing.T) {
	if *customers == 0 {
		t.Skip("make backup-cost runs it")
	}
	file, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	old, err := chronos.New(chronos.Options{Dir: t.TempDir(), Logger: rig.Quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	addReminders(t, old, *customers)
	measure(t, "Backup", func() error { return old.Backup(t.Context(), file) })
	size, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("size: %.1f MB, %d bytes for each customer", float64(size)/1e6, size/int64(*customers))
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	s, err := chronos.New(chronos.Options{Dir: t.TempDir(), Logger: rig.Quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	measure(t, "Restore", func() error {
		return s.RestoreWith(t.Context(), io.NewSectionReader(file, 0, size), chronos.RestoreOptions{CarryOn: true})
	})
}

// addReminders gives each customer a reminder within 30 days, with a key, a group and about 100 bytes of JSON, of which
// 54 are random digits.
func addReminders(t *testing.T, s *chronos.Scheduler, count int) {
	t.Helper()
	if _, err := s.Put(t.Context(), chronos.Job{ID: "remind", Handler: "remind"}); err != nil {
		t.Fatal(err)
	}
	random, first := rand.New(rand.NewPCG(1, 2)), time.Now().Add(time.Hour)
	var requests []chronos.TriggerRequest
	for n := range count {
		booking := fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64())
		requests = append(requests, chronos.TriggerRequest{
			At: first.Add(time.Duration(random.Int64N(int64(30 * 24 * time.Hour)))), Key: booking, Group: fmt.Sprintf("customer-%07d", n),
			Payload: fmt.Appendf(nil, `{"booking":%q,"phone":"+49%010d","seat":"%012x","l":"de"}`, booking, random.Int64N(1e10), random.Int64N(1<<48)),
		})
		if len(requests) == 10_000 || n == count-1 {
			if _, err := s.TriggerAll(t.Context(), "remind", requests); err != nil {
				t.Fatal(err)
			}
			requests = nil
		}
	}
}
