package drill

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// nodeConfig is what a process learns from its drill.
type nodeConfig struct {
	Shared, Name string
	S3           string // the endpoint; "" for a directory
	Replicas     int    // 0 for a process without a cluster
	Addr, Secret string
	Addresses    string // the file that stands for DNS
}

// The files with which a drill tells its processes what to do, by creating them.
const (
	loadFile = "load" // add work all the time
	busyFile = "busy" // keep an attempt running, so that a drain takes all its time
)

func (c nodeConfig) has(file string) bool {
	_, err := os.Stat(filepath.Join(c.Shared, file))
	return err == nil
}

func (c nodeConfig) options() (chronos.Options, error) {
	store, err := openStore(c.Shared, c.S3)
	o := chronos.Options{
		Dir: filepath.Join(c.Shared, "disks", c.Name), Node: c.Name, Probes: new(chronos.Probes),
		Logger:  slog.New(slog.NewTextHandler(os.Stdout, nil)).With("on", c.Name),
		Backups: &chronos.Backups{Store: store, Interval: 2 * time.Second, Keep: 3, Restore: &chronos.RestoreOptions{CarryOn: true}},
	}
	if c.Replicas > 0 {
		o.Cluster = &chronos.Cluster{
			ID: "drill", Listen: c.Addr, Secrets: []chronos.Secret{chronos.Secret(c.Secret)}, Replicas: c.Replicas, Voters: c.Replicas, Ephemeral: true,
			Discover: func(context.Context) ([]string, error) {
				list, err := os.ReadFile(c.Addresses)
				return strings.Fields(string(list)), err
			},
		}
	}
	return o, err
}

// node is the program of a process.
type node struct {
	nodeConfig
	s       *chronos.Scheduler
	journal *os.File
}

// TestNode is one process. It fails, and so exits with 1, if New, Run or Close does.
func TestNode(t *testing.T) {
	var n node
	if json.Unmarshal([]byte(os.Getenv("DRILL_NODE")), &n.nodeConfig) != nil {
		t.Skip("only for the drills")
	}
	if err := n.run(); err != nil {
		t.Fatal(n.Name, err)
	}
}

func (n *node) run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	o, err := n.options()
	if err != nil {
		return err
	}
	if n.journal, err = os.OpenFile(filepath.Join(n.Shared, "journal"), os.O_WRONLY|os.O_APPEND, 0); err != nil {
		return err
	}
	if n.s, err = chronos.NewContext(ctx, o); err != nil {
		return err
	}
	if err := n.declare(ctx); err != nil {
		return errors.Join(err, n.s.Close())
	}
	serving, endServing := context.WithCancel(context.Background()) // like a web server, also during the drain
	var server sync.WaitGroup
	server.Go(func() { n.serve(serving, o.Probes) })
	err = n.s.Run(ctx)
	endServing()
	server.Wait()
	return errors.Join(err, n.s.Close())
}

func (n *node) note(what, item string) { fmt.Fprintln(n.journal, what, item, time.Now().UnixNano()) }

func (n *node) declare(ctx context.Context) error {
	err := errors.Join(
		n.s.Handle("item", func(_ context.Context, x chronos.Execution) error {
			n.note("ran", string(x.Payload))
			if n.has(loadFile) { // slower than the items come, so that a queue builds up
				time.Sleep(200 * time.Millisecond)
			}
			return nil
		}),
		n.s.Handle("due", func(_ context.Context, x chronos.Execution) error {
			n.note("ran", fmt.Sprint(x.Job, "/", x.Due.Unix()))
			return nil
		}),
		n.s.Handle("busy", func(ctx context.Context, _ chronos.Execution) error {
			for n.has(busyFile) && ctx.Err() == nil {
				time.Sleep(50 * time.Millisecond)
			}
			return nil
		}))
	for declared := false; err == nil && !declared; {
		_, err = n.s.Declare(ctx, "drill", []chronos.Job{
			{ID: "queue", Handler: "item", Overlap: chronos.OverlapQueue},
			{ID: "once", Handler: "item", Overlap: chronos.OverlapQueue, Delivery: chronos.AtMostOnce},
			{ID: "tick", Handler: "due", Schedule: chronos.Every(time.Second), Overlap: chronos.OverlapAllowAll},
			{ID: "once-tick", Handler: "due", Schedule: chronos.Every(time.Second), Delivery: chronos.AtMostOnce},
			{ID: "busy", Handler: "busy", Schedule: chronos.Every(time.Second), Placement: chronos.Placement{EveryNode: true}},
		})
		if declared = err == nil; errors.Is(err, chronos.ErrNoLeader) {
			err = nil
		}
	}
	return err
}

// serve adds work under load, from when the node is ready until ctx ends.
func (n *node) serve(ctx context.Context, probes *chronos.Probes) {
	for ready := false; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if !ready {
			answer := httptest.NewRecorder()
			probes.Ready(answer, nil)
			if ready = answer.Code == http.StatusOK; ready {
				n.note("ready", n.Name)
			}
		} else if n.has(loadFile) {
			n.addWork(fmt.Sprint(n.Name, "-", time.Now().UnixMilli()))
		}
	}
}

// addWork adds a job and two items, and notes what was acknowledged.
func (n *node) addWork(id string) {
	ctx := context.Background()
	answered := func(item string, err error) {
		if err != nil {
			fmt.Println(item, "is refused:", err)
			n.note("refused", item)
		} else {
			n.note("accepted", item)
		}
	}
	_, err := n.s.Put(ctx, chronos.Job{ID: id, Handler: "item"})
	answered("job/"+id, err)
	for _, job := range []string{"queue", "once"} {
		item := job + "/" + id
		_, err := n.s.Trigger(ctx, job, chronos.TriggerRequest{Key: item, Payload: []byte(item)})
		answered(item, err)
	}
}
