//go:build campaign

package memory

import (
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testutil/memorygroup"
)

var (
	mails      = flag.Int("mails", 0, "how many mails make a long history; 0 skips the tests")
	containers = flag.String("containers", "", "the sizes of the containers in MiB, with spaces between them")
)

func skipWithoutMails(t *testing.T) {
	t.Helper()
	if *mails == 0 {
		t.Skip("make containers or make history-peak runs it")
	}
}

// A queue of mails with a long history survives a backup, an erasure, a kill and a join in each container. It needs
// the right to make a control group.
func TestContainers(t *testing.T) {
	skipWithoutMails(t)
	sizes := strings.Fields(*containers)
	if len(sizes) == 0 {
		t.Fatal("-containers names no size")
	}
	for _, size := range sizes {
		t.Run(size+"_MiB", func(t *testing.T) {
			mib, err := strconv.Atoi(size)
			check(t, err)
			check(t, playInContainers(t, mib, *mails))
		})
	}
}

// The campaign notices a kill for memory. The container suffices for Go to start, but not for the queue.
func TestContainersControl(t *testing.T) {
	skipWithoutMails(t)
	err := playInContainers(t, 12, 100_000)
	if !errors.Is(err, errKilledForMemory) {
		t.Fatalf("got %v, want a kill for memory", err)
	}
	t.Log("as it must be:", err)
}

// historyLimit is above limit, because Badger's compactions of a long history fill many tables at once.
const historyLimit = 300

// Without a container, where nothing makes Go's collector work harder, a long history stays within historyLimit.
func TestHistoryPeak(t *testing.T) {
	skipWithoutMails(t)
	dir := t.TempDir()
	p := startService(t, "", serviceConfig{Dir: dir, To: *mails})
	s := &story{t: t, first: p}
	const parts = 10 // they show whether the peak grows with the history
	began := time.Now()
	for part := 1; part <= parts; part++ {
		check(t, s.play(fmt.Sprint("part ", part), func() error { return p.awaitMails(*mails * part / parts) }))
	}
	rate := float64(*mails) / time.Since(began).Seconds()
	check(t, s.play("count", s.drainAndCount))
	folder := disk.Usage(dir)
	check(t, s.play("stop", p.stop))
	t.Logf("%d mails, %.0f a second: peak %d MiB, folder %d MiB, and %d MiB after Close", *mails, rate, s.peak, folder>>20, disk.Usage(dir)>>20)
	if s.peak == 0 || s.peak > historyLimit {
		t.Errorf("the peak of %d MiB misses the goal of %d MiB", s.peak, historyLimit)
	}
}

// story is the life of a queue of mails.
type story struct {
	t             *testing.T
	config        serviceConfig // of first
	first, second *process
	address       string // of first, in a cluster
	erased        int
	unpurged      []string // the generations of the state before the purge
	peak          int      // of all phases and both nodes, in MiB
}

// playInContainers plays the story with at least so many mails. They flow until the purge has ended, so a slow purge
// makes the history longer, at most twice as long.
func playInContainers(t *testing.T, mib, mails int) error {
	firstGroup, err := memorygroup.New(t, mib)
	check(t, err)
	secondGroup, err := memorygroup.New(t, mib)
	check(t, err)
	s := &story{t: t}
	s.config = serviceConfig{Dir: filepath.Join(t.TempDir(), "first"), To: 2 * mails, LeaverUntil: mails / 2}
	s.first = startService(t, firstGroup, s.config)
	for _, phase := range []struct {
		name string
		run  func() error
	}{
		{"history", func() error { return s.first.awaitMails(mails * 2 / 3) }},
		{"backup", s.backUp},
		{"erasure", s.erase},
		{"kill, restart", s.killAndRestart},
		{"purge", s.awaitPurge},
		{"more history", func() error { return s.first.awaitMails(mails) }},
		{"count", s.drainAndCount},
		{"cluster", s.restartAsCluster},
		{"join", func() error { return s.join(secondGroup) }},
		{"stop", func() error { return errors.Join(s.second.stop(), s.first.stop()) }},
	} {
		if err := s.play(phase.name, phase.run); err != nil {
			return err
		}
	}
	t.Logf("%d mails in %d MiB: peak %d MiB", s.first.mails(), mib, s.peak)
	return nil
}

// play runs a phase, and prints its peak, also if it fails.
func (s *story) play(name string, phase func() error) error {
	s.t.Helper()
	began := time.Now()
	err := phase()
	peak := s.first.takePeak()
	s.peak = max(s.peak, peak)
	line := fmt.Sprintf("%-13s %6.1f s, up to mail %7d: peak %3d MiB", name, time.Since(began).Seconds(), s.first.mails(), peak)
	if s.second != nil {
		peak = s.second.takePeak()
		s.peak = max(s.peak, peak)
		line += fmt.Sprintf(", second node %3d MiB", peak)
	}
	s.t.Log(line)
	if err != nil {
		return fmt.Errorf("in the phase %q: %w", name, err)
	}
	return nil
}

func (s *story) backUp() error {
	_, err := s.first.ask("backup")
	return err
}

func (s *story) erase() error {
	s.erased = (s.config.LeaverUntil + batchSize - 1) / batchSize
	return s.first.expect("erase", s.erased)
}

// killAndRestart starts the successor a day later by its clock. Within that time, a node must purge its files.
func (s *story) killAndRestart() (err error) {
	s.first.kill()
	if err := s.first.failure(nil); err != nil {
		return err
	}
	if s.unpurged, err = disk.Generations(s.config.Dir); err != nil {
		return err
	}
	s.config.Ahead = 24 * time.Hour
	return s.restart()
}

// restart replaces the first service, which has ended. The successor repeats no acknowledged mail, so a lost one stays
// lost, and the count finds it.
func (s *story) restart() error {
	before := s.first
	s.config.From = before.mails()
	s.first = startService(s.t, before.group, s.config)
	s.first.notePeak(before.takePeak() << 10)
	var err error
	s.address, err = s.first.ask("address")
	return err
}

func (s *story) awaitPurge() error {
	if _, err := s.first.awaitLine("chronos: purged erased data from the files"); err != nil {
		return err
	}
	purged, err := disk.Generations(s.config.Dir)
	if err != nil {
		return err
	}
	if len(s.unpurged) == 0 || slices.Contains(purged, s.unpurged[0]) {
		return fmt.Errorf("the purge has not replaced the state: its generations were %v, and are %v", s.unpurged, purged)
	}
	return nil
}

// drainAndCount checks that each acknowledged mail has succeeded, unless it was erased.
func (s *story) drainAndCount() error {
	if _, err := s.first.ask("drain"); err != nil {
		return err
	}
	return s.first.expect("count", s.first.mails()-s.erased)
}

func (s *story) restartAsCluster() error {
	if err := s.first.stop(); err != nil {
		return err
	}
	s.config.Cluster = true
	s.config.To = s.first.mails()
	return s.restart()
}

// join starts a second node, which must get the whole history in a snapshot.
func (s *story) join(group string) error {
	config := s.config
	config.Dir = filepath.Join(s.t.TempDir(), "second")
	config.Join = s.address
	s.second = startService(s.t, group, config)
	if err := s.second.expect("count", s.first.mails()-s.erased); err != nil {
		return errors.Join(err, s.first.failure(nil)) // the cause may be a kill of the first node
	}
	if !strings.Contains(strings.Join(s.second.printed(), "\n"), "chronos: installed a snapshot") {
		return s.second.failure(errors.New("the second node has got no snapshot"))
	}
	return nil
}
