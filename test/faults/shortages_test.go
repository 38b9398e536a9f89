package faults

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

var shortageItems = flag.Int("shortage-items", 0, "items that TestShortages enqueues; 0 skips it")

// TestShortages: the program takes all file descriptors again and again, while Chronos compacts, takes snapshots, and writes
// backups. Each acknowledged item stays, each key is taken once, the node goes on by itself, and no start rebuilds the state.
func TestShortages(t *testing.T) {
	if *shortageItems == 0 || runtime.GOOS == "windows" {
		t.Skip("make shortages-ci runs it")
	}
	t.Parallel()
	const tries = 8 // in a short run, chance decides whether a shortage meets a compaction
	rng := random(t)
	for range tries {
		cfg := configIn(scratch(t), rng)
		cfg.Mode, cfg.Items = modeShortages, *shortageItems
		err := start(t, cfg).wait(time.Hour)
		log, _ := os.ReadFile(cfg.Log)
		if err != nil {
			t.Fatalf("%v\n%s", err, log[max(len(log)-8_000, 0):])
		}
		checkNotRebuilt(t, cfg)
		if strings.Contains(string(log), "a compaction has failed") {
			return
		}
		t.Log("no shortage has met a compaction; trying again")
	}
	t.Error("no shortage has met a compaction: this test proves nothing")
}

// takeDescriptors takes all descriptors for moments until ctx ends. In between it leaves a few, or all.
func (c *child) takeDescriptors(ctx context.Context) {
	var taken []*os.File
	keep := func(n int) {
		for _, f := range taken[n:] {
			f.Close()
		}
		taken = taken[:n]
	}
	defer keep(0)
	for ctx.Err() == nil {
		for f, err := os.Open(os.DevNull); err == nil; f, err = os.Open(os.DevNull) {
			taken = append(taken, f)
		}
		time.Sleep(time.Duration(5+c.random(150)) * time.Millisecond)
		if c.random(3) == 0 {
			keep(max(len(taken)-1-c.random(12), 0))
			time.Sleep(time.Duration(c.random(100)) * time.Millisecond)
		}
		keep(0)
		time.Sleep(time.Duration(c.random(700)) * time.Millisecond)
	}
}

// runWithShortages is the child of TestShortages.
func (c *child) runWithShortages() int {
	if err := errors.Join(limitDescriptors(), os.Mkdir(c.cfg.Dir+".backups", 0o700)); err != nil {
		return fail("prepare", err)
	}
	options := chronos.Options{Dir: c.cfg.Dir, Logger: c.logger(), Backups: &chronos.Backups{Store: backup.Dir(c.cfg.Dir + ".backups")}}
	s, err := chronos.New(options)
	if err != nil {
		return fail("open", err)
	}
	var ran sync.Map
	var twice atomic.Int64
	mails := chronos.Define(s, chronos.Job{ID: "mail", Parallel: 20}, func(_ context.Context, _ chronos.Execution, text string) error {
		if _, again := ran.LoadOrStore(text[:keySize], true); again {
			twice.Add(1)
		}
		return nil
	})
	run := make(chan error, 1)
	go func() { run <- s.Run(context.Background()) }()
	ctx, endShortages := context.WithCancel(context.Background())
	var short sync.WaitGroup
	short.Go(func() { c.takeDescriptors(ctx) })
	sent, err := c.enqueueMails(s, mails)
	endShortages()
	short.Wait()
	if err = errors.Join(err, checkMails(s, sent), s.Close(), <-run); err != nil || twice.Load() > 0 {
		return fail(fmt.Sprintf("after the shortages, %d mails were sent twice", twice.Load()), err)
	}
	if s, err = chronos.New(options); err != nil {
		return fail("open again", err)
	}
	if err := errors.Join(checkMails(s, sent), s.Close()); err != nil {
		return fail("after a restart", err)
	}
	return 0
}

const keySize = 16

// enqueueMails enqueues items with keys, and repeats what is refused. Most are due tomorrow, and a few are large. It returns
// the IDs of those that wait, by their keys.
func (c *child) enqueueMails(s *chronos.Scheduler, mails *chronos.TypedJob[string]) (map[string]string, error) {
	ctx := context.Background()
	sent := map[string]string{}
	for len(sent) < c.cfg.Items {
		texts := make([]string, 500)
		for i := range texts {
			size := 200
			if c.random(500) == 0 {
				size = 50_000
			}
			texts[i] = fmt.Sprintf("%08x%08x%s", c.random(1<<31-1), c.random(1<<31-1), strings.Repeat("x", size))
		}
		request := func(text string) chronos.TriggerRequest {
			r := chronos.TriggerRequest{Key: text[:keySize]}
			if text[keySize-1] != '0' {
				r.At = time.Now().Add(24 * time.Hour)
			}
			return r
		}
		items, err := mails.TriggerAll(ctx, texts, request)
		for began := time.Now(); errors.Is(err, chronos.ErrDiskFull) || errors.Is(err, chronos.ErrUncertain); {
			if time.Sleep(50 * time.Millisecond); time.Since(began) > settleLimit {
				break
			}
			items, err = mails.TriggerAll(ctx, texts, request)
		}
		if err != nil {
			return sent, err
		}
		for i, x := range items {
			if !request(texts[i]).At.IsZero() {
				sent[texts[i][:keySize]] = x.ID
			}
		}
		if c.random(40) == 0 {
			_ = s.Backup(ctx, io.Discard) // it may lack descriptors
		}
	}
	return sent, nil
}

// checkMails repeats each key, which must find its item.
func checkMails(s *chronos.Scheduler, sent map[string]string) error {
	ctx := context.Background()
	for keys := range slices.Chunk(slices.Collect(maps.Keys(sent)), 1000) {
		var requests []chronos.TriggerRequest
		for _, key := range keys {
			requests = append(requests, chronos.TriggerRequest{Key: key, Payload: []byte(`""`), At: time.Now().Add(24 * time.Hour)})
		}
		items, err := s.TriggerAll(ctx, "mail", requests)
		if err != nil {
			return err
		}
		for i, x := range items {
			if _, err := s.Execution(ctx, sent[keys[i]]); err != nil || x.ID != sent[keys[i]] {
				return fmt.Errorf("the key of %s finds %s: %v", sent[keys[i]], x.ID, err)
			}
		}
	}
	if status := s.Status(); !status.Ready {
		return fmt.Errorf("not ready: %v", status.Err)
	}
	return nil
}
