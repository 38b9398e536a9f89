//go:build campaign

package campaign

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/outbox"
)

// taskEnv tells a process that it is a child, and has its task.
const taskEnv = "OUTBOX_CAMPAIGN_TASK"

// endOfCall ends each whole line in the file of the handler's calls.
const endOfCall = "."

type task struct {
	Address address
	Node    string // empty for a writer that never commits
	Peers   []chronos.Peer
	Dir     string // of the whole cluster
}

func (t task) callsFile() string { return filepath.Join(t.Dir, "calls") }

// runTask returns only if something has failed, or the test is gone.
func runTask(text string) error {
	var t task
	if err := json.Unmarshal([]byte(text), &t); err != nil {
		return err
	}
	if t.Node == "" {
		return t.writeWithoutCommit(context.Background())
	}
	return t.runNode(context.Background())
}

func (t task) writeWithoutCommit(ctx context.Context) error {
	db, box, err := t.Address.open(ctx)
	if err != nil {
		return err
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	for range 4 { // more than SQLite's cache holds, so that it writes them to the file
		if err := box.Trigger(ctx, tx, jobs[0], chronos.TriggerRequest{Note: "killed writer", Payload: make([]byte, 1_000_000)}); err != nil {
			return err
		}
	}
	if err := say("ready"); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

func (t task) runNode(ctx context.Context) error {
	slog.SetDefault(slog.New(slog.NewTextHandler(io.MultiWriter(os.Stderr, silenceWatch{}), &slog.HandlerOptions{Level: slog.LevelWarn})))
	var err error
	if t.Address.Dialect == outbox.PostgreSQL && t.Node != t.Peers[0].Node { // one is quick, so that calls also meet items
		if t.Address, err = t.Address.withLag(); err != nil {
			return err
		}
	}
	db, box, err := t.Address.open(ctx)
	if err != nil {
		return err
	}
	s, err := t.openScheduler()
	if err != nil {
		return err
	}
	if err := t.defineJobs(s); err != nil {
		return err
	}
	ended := make(chan error)
	go func() { ended <- fmt.Errorf("the scheduler has ended: %v", runJobs(ctx, s)) }()
	go func() { ended <- fmt.Errorf("the relay has ended: %v", box.Run(ctx, s)) }()
	go func() { ended <- answer(ctx, s, db) }()
	return <-ended
}

// runJobs calls Run again if the cluster has lost its majority while Run was starting, which makes Run fail.
func runJobs(ctx context.Context, s *chronos.Scheduler) error {
	for {
		if err := s.Run(ctx); !errors.Is(err, chronos.ErrNoLeader) {
			return err
		}
	}
}

func (t task) openScheduler() (*chronos.Scheduler, error) {
	cluster := &chronos.Cluster{
		ID: "outbox", Peers: t.Peers, Secrets: []chronos.Secret{chronos.Secret(base64.StdEncoding.EncodeToString(make([]byte, 32)))},
		Lease: 3 * time.Second, // the shortest, because a dead node's items wait that long
	}
	for _, p := range t.Peers {
		if p.Node == t.Node {
			cluster.Listen = p.Addr
		}
	}
	// The history keeps even an item without a key, which would be a fault of the relay.
	return chronos.New(chronos.Options{Dir: filepath.Join(t.Dir, t.Node), Node: t.Node, Cluster: cluster, Retention: chronos.Retention{Count: -1}})
}

// defineJobs gives the jobs a handler that appends its calls to a file of all nodes.
func (t task) defineJobs(s *chronos.Scheduler) error {
	calls, err := appendTo(t.callsFile())
	if err != nil {
		return err
	}
	for _, job := range jobs {
		chronos.Define(s, chronos.Job{ID: job, Parallel: 20, Retry: chronos.Retry{MaxAttempts: 100}}, func(_ context.Context, x chronos.Execution, name string) error {
			_, err := fmt.Fprintf(calls, "\n%s %s %d %d %s", x.ID, name, x.FencingToken, x.CreatedAt.UnixNano(), endOfCall)
			return err
		})
	}
	return nil
}

func appendTo(file string) (*os.File, error) {
	return os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
}

func say(value any) error { return json.NewEncoder(os.Stdout).Encode(value) }
