//go:build campaign

// Package lives starts many real processes on one directory, none of which lives until a timer of Chronos fires.
package lives

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/disk"
)

var (
	seed    = flag.Uint64("seed", 1, "of the lengths and ends of the lives")
	lives   = flag.Int("lives", 1000, "how many processes start")
	longest = flag.Duration("longest", 3*time.Second, "the longest life")
	volume  = flag.String("volume", "", "the directory; default: a temporary one")
	end     = flag.String("end", "", "makes this process one life, which ends by close, exit or kill")
)

const (
	shortest     = 200 * time.Millisecond
	itemsPerLife = 50
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *end == "" {
		os.Exit(m.Run())
	}
	if err := live(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// live prints a line with the time that New took and the records that it found, and one with the time of Close.
func live() error {
	ctx := context.Background()
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	began := time.Now()
	s, err := chronos.New(chronos.Options{Dir: *volume, Logger: log, Retention: chronos.Retention{Age: time.Minute, Count: 100}})
	if err != nil {
		return err
	}
	took := time.Since(began)
	records, err := enqueue(ctx, s)
	if err != nil {
		return err
	}
	fmt.Println(int64(took), records)
	go func() { _ = s.Run(ctx) }()
	time.Sleep(*longest)
	switch *end {
	case "kill":
		time.Sleep(time.Minute)
	case "close":
		began = time.Now()
		err = s.Close()
		fmt.Println(int64(time.Since(began)))
	}
	return err
}

func enqueue(ctx context.Context, s *chronos.Scheduler) (recordsBefore int, err error) {
	err = s.Handle("mail", func(ctx context.Context, x chronos.Execution) error {
		chronos.SetOutput(ctx, x.Payload)
		return nil
	})
	if err != nil {
		return 0, err
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "mail", Handler: "mail", Parallel: 20}); err != nil {
		return 0, err
	}
	if recordsBefore, err = s.CountExecutions(ctx, chronos.Query{Job: "mail"}); err != nil {
		return 0, err
	}
	items := make([]chronos.TriggerRequest, itemsPerLife)
	for i := range items {
		items[i].Payload = make([]byte, 200*(i+1))
		_, _ = cryptorand.Read(items[i].Payload)
	}
	_, err = s.TriggerAll(ctx, "mail", items)
	return recordsBefore, err
}

// A life is what one process has reported.
type life struct {
	start, stop time.Duration
	records     int
}

func runLife(dir, end string, length time.Duration) (l life, err error) {
	var errorLog bytes.Buffer
	child := exec.Command(os.Args[0], "-volume", dir, "-end", end, "-longest", length.String())
	child.Stderr = &errorLog
	pipe, err := child.StdoutPipe()
	if err := cmp.Or(err, child.Start()); err != nil {
		return l, err
	}
	out := bufio.NewReader(pipe)
	_, err = fmt.Fscanln(out, &l.start, &l.records)
	if end == "kill" {
		time.Sleep(length)
		_ = child.Process.Kill()
	}
	_, _ = fmt.Fscanln(out, &l.stop)
	if ended := child.Wait(); end != "kill" {
		err = cmp.Or(ended, err)
	}
	if err != nil || errorLog.Len() > 0 {
		return l, fmt.Errorf("%s(%w)", &errorLog, err)
	}
	return l, nil
}

func TestShortLivesLevelOff(t *testing.T) {
	dir := cmp.Or(*volume, t.TempDir())
	random := rand.New(rand.NewPCG(*seed, 0))
	var starts, stops []time.Duration
	var sizes []int64
	mostRecords := 0
	for i := range *lives {
		end := []string{"close", "exit", "kill"}[random.IntN(3)]
		l, err := runLife(dir, end, shortest+time.Duration(random.Int64N(int64(*longest-shortest)+1)))
		if err != nil {
			t.Fatalf("life %d: %v", i, err)
		}
		starts = append(starts, l.start)
		if end == "close" {
			stops = append(stops, l.stop)
		}
		sizes = append(sizes, disk.Usage(dir))
		mostRecords = max(mostRecords, l.records)
		if i%100 == 99 {
			t.Logf("lives %d to %d: at most %d MiB", i-98, i+1, slices.Max(sizes[i-99:])>>20)
		}
	}
	t.Logf("at most %d records; New: %s; Close: %s", mostRecords, summary(starts), summary(stops))
	early := slices.Max(sizes[:len(sizes)/2])
	late := slices.Max(sizes[len(sizes)/2:])
	if mostRecords > 10*itemsPerLife || late > early+early/4 {
		t.Errorf("up to %d records; %d MiB in the first half, and %d MiB in the second", mostRecords, early>>20, late>>20)
	}
}

func summary(times []time.Duration) string {
	slices.Sort(times)
	at := func(percent int) time.Duration { return times[(len(times)-1)*percent/100].Round(time.Millisecond) }
	return fmt.Sprintf("median %v, 90 %% %v, longest %v", at(50), at(90), at(100))
}
