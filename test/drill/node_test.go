package drill

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// TestNode is one process of the cluster. All have the same options, except for name, address and disk.
func TestNode(t *testing.T) {
	shared, name := os.Getenv("DRILL_SHARED"), os.Getenv("DRILL_NODE")
	if shared == "" {
		t.Skip("only for TestDrill")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	journal, err := os.OpenFile(filepath.Join(shared, "journal"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	note := func(what, item string) { fmt.Fprintln(journal, what, item, time.Now().UnixNano()) }
	s, err := chronos.NewContext(ctx, chronos.Options{
		Dir: filepath.Join(shared, "disks", name), Node: name, Logger: slog.New(slog.NewTextHandler(os.Stdout, nil)),
		Cluster: &chronos.Cluster{
			ID: "drill", Listen: os.Getenv("DRILL_ADDR"), Secrets: []chronos.Secret{chronos.Secret(os.Getenv("DRILL_SECRET"))}, Replicas: 3, Ephemeral: true,
			Discover: func(context.Context) ([]string, error) {
				list, err := os.ReadFile(filepath.Join(shared, "addresses"))
				return strings.Fields(string(list)), err
			},
		},
		Backups: &chronos.Backups{
			Store: backup.Dir(filepath.Join(shared, "backups")), Interval: time.Second, Keep: 3, Restore: &chronos.RestoreOptions{CarryOn: true},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	underLoad := func() bool {
		_, err := os.Stat(filepath.Join(shared, "load"))
		return err == nil
	}
	err = s.Handle("item", func(_ context.Context, x chronos.Execution) error {
		note("ran", string(x.Payload))
		if underLoad() { // slower than the items come, so that a queue builds up
			time.Sleep(200 * time.Millisecond)
		}
		return nil
	})
	for declared := false; err == nil && !declared; {
		_, err = s.Declare(ctx, "drill", []chronos.Job{
			{ID: "queue", Handler: "item", Overlap: chronos.OverlapQueue},
			{ID: "once", Handler: "item", Overlap: chronos.OverlapQueue, Delivery: chronos.AtMostOnce},
			{ID: "tick", Handler: "item", Schedule: chronos.Every(time.Second), Payload: []byte("tick")},
		})
		if declared = err == nil; errors.Is(err, chronos.ErrNoLeader) {
			err = nil
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	note("started", name)
	go func() {
		for n := 0; ctx.Err() == nil; n++ {
			if time.Sleep(100 * time.Millisecond); underLoad() {
				addWork(ctx, s, fmt.Sprint(name, "-", n), note)
			}
		}
	}()
	if err := s.Run(ctx); err != nil {
		t.Fatal(err)
	}
}

// addWork adds a job and two items, and notes what was acknowledged.
func addWork(ctx context.Context, s *chronos.Scheduler, id string, note func(what, item string)) {
	if _, err := s.Put(ctx, chronos.Job{ID: id, Handler: "item"}); err == nil {
		note("accepted", "job/"+id)
	}
	for _, job := range []string{"queue", "once"} {
		item := job + "/" + id
		if _, err := s.Trigger(ctx, job, chronos.TriggerRequest{Key: item, Payload: []byte(item)}); err == nil {
			note("accepted", item)
		}
	}
}
