//go:build campaign

package faults

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

var copies = flag.Int("copies", 30, "copies that TestCopies makes with each tool, at each rate")

// copyCommands copy the current directory to $TO. $SLOW stands before the program that reads it.
var copyCommands = map[string]string{
	"cp":    `$SLOW cp -a . "$TO"`,
	"tar":   `$SLOW tar -b 128 -cf - . | tar -C "$TO" -xf -`,
	"rsync": `$SLOW rsync -a ./ "$TO"`,
	"zip":   `$SLOW zip -qr "$TO.zip" .; unzip -q "$TO.zip" -d "$TO"; rm "$TO.zip"`,
}

// slowReads is a slow disk. A small directory is otherwise copied between two writes.
const slowReads = "strace -f -qq -o /dev/null -e trace=read,copy_file_range -e inject=read,copy_file_range:delay_exit=8000"

// mailer is a service with default options that sends numbered mails.
type mailer struct {
	mu           sync.Mutex
	acknowledged []time.Time
}

func mailText(number int) string { return strings.Repeat(strconv.Itoa(number)+" ", 40) }

func (m *mailer) send(ctx context.Context, t *testing.T, s *chronos.Scheduler, perSecond int) {
	tick := time.NewTicker(time.Second / time.Duration(perSecond))
	defer tick.Stop()
	for number := 0; ctx.Err() == nil; number++ {
		if _, err := s.Trigger(t.Context(), "mail", chronos.TriggerRequest{Key: strconv.Itoa(number), Payload: []byte(mailText(number))}); err != nil {
			t.Error(err)
		}
		m.mu.Lock()
		m.acknowledged = append(m.acknowledged, time.Now())
		m.mu.Unlock()
		<-tick.C
	}
}

func (m *mailer) acknowledgedBy(at time.Time) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	count, _ := slices.BinarySearchFunc(m.acknowledged, at, time.Time.Compare)
	return count
}

// check starts from a copy. It must have the first mails, all that were acknowledged by its time, and nothing else.
func (m *mailer) check(t *testing.T, dir string, began time.Time) (isTorn bool, lost int) {
	s, err := chronos.New(chronos.Options{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	findings, err := s.Findings(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	stateOf := began
	for _, f := range findings {
		if f.Code == "torn-copy" {
			isTorn = true
			stateOf, _ = time.Parse(time.DateTime, regexp.MustCompile(`[\d-]{10} [\d:]{8}`).FindString(f.Text))
		}
	}
	var numbers []int
	for row, err := range s.Executions(t.Context(), chronos.Query{Job: "mail"}) {
		if err != nil {
			t.Fatal(err)
		}
		x, err := s.Execution(t.Context(), row.ID)
		number, _ := strconv.Atoi(x.Key)
		content := x.Output
		if err == nil && x.Status != chronos.StatusSucceeded {
			content, err = s.Payload(t.Context(), row.ID)
		}
		if err != nil || string(content) != mailText(number) {
			t.Fatalf("%+v, %v", x, err)
		}
		numbers = append(numbers, number)
	}
	slices.Sort(numbers)
	for i, number := range numbers {
		if i != number {
			t.Fatalf("mail %d is in the place of %d", number, i)
		}
	}
	if want := m.acknowledgedBy(stateOf); len(numbers) < want || began.Sub(stateOf) > time.Hour {
		t.Errorf("%d of the %d mails up to %v", len(numbers), want, stateOf)
	}
	return isTorn, max(m.acknowledgedBy(began)-len(numbers), 0)
}

// TestCopies backs up a running directory with the usual tools. Every other copy is slow.
func TestCopies(t *testing.T) {
	for tool, command := range copyCommands {
		for _, perSecond := range []int{2, 40} {
			t.Run(fmt.Sprint(tool, "-", perSecond), func(t *testing.T) {
				t.Parallel()
				copyMailer(t, command, perSecond)
			})
		}
	}
}

func copyMailer(t *testing.T, command string, perSecond int) {
	dir := t.TempDir()
	s, err := chronos.New(chronos.Options{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	s.Handle("mail", func(ctx context.Context, x chronos.Execution) error {
		chronos.SetOutput(ctx, x.Payload)
		return nil
	})
	if _, err := s.Put(t.Context(), chronos.Job{ID: "mail", Handler: "mail", Parallel: 4, Retention: chronos.Retention{Count: -1}}); err != nil {
		t.Fatal(err)
	}
	var m mailer
	var working sync.WaitGroup
	defer working.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	working.Go(func() { _ = s.Run(ctx) })
	working.Go(func() { m.send(ctx, t, s, perSecond) })
	var torn, mostLost int
	for i := range *copies {
		time.Sleep(2 * time.Second)
		to := t.TempDir()
		cmd := exec.Command("sh", "-c", command)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "TO="+to, "SLOW="+[]string{"", slowReads}[i%2])
		began := time.Now()
		out, _ := cmd.CombinedOutput() // the tools complain of files that change or go
		if _, err := os.Stat(filepath.Join(to, "raft.db")); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if isTorn, lost := m.check(t, to, began); isTorn {
			torn++
			mostLost = max(mostLost, lost)
		}
		_ = os.RemoveAll(to)
	}
	t.Logf("%d copies start; %d are torn, and lack at most %d mails from before the copy", *copies, torn, mostLost)
}
