package rig

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
)

// Fleet is a Cluster whose nodes discover each other. Its name service lists the nodes that were started,
// and not closed or killed since.
type Fleet struct {
	*Cluster
	Replicas int
	// Answer changes what the name service tells a node. It may be nil.
	Answer func(node string, listed []string) []string
	// Adjust changes the options of each node that is opened. It may be nil.
	Adjust func(*chronos.Options)

	listMu sync.Mutex
	listed map[string]bool
	logs   map[string]*strings.Builder
}

// InFleet runs a test on a fake clock, with a fleet of which no node is open yet.
func InFleet(t *testing.T, replicas int, test func(t *testing.T, f *Fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &Fleet{Cluster: NewCluster(t), Replicas: replicas, listed: map[string]bool{}, logs: map[string]*strings.Builder{}}
		f.Change = f.discover
		defer f.CloseAll()
		test(t, f)
	})
}

// NewSecret returns a random secret for a cluster.
func NewSecret() chronos.Secret {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	return chronos.Secret(base64.StdEncoding.EncodeToString(secret))
}

// discover lists a node in the name service, and makes its options use that.
func (f *Fleet) discover(o *chronos.Options) {
	node := o.Node
	f.List(node, true)
	o.Dir = filepath.Join(f.Dir, node)
	o.Logger = slog.New(slog.NewTextHandler(fleetLog{f, node}, nil))
	o.Cluster.Peers, o.Cluster.Replicas = nil, f.Replicas
	o.Cluster.Discover = func(context.Context) ([]string, error) {
		f.listMu.Lock()
		addrs := slices.Sorted(maps.Keys(f.listed))
		f.listMu.Unlock()
		if f.Answer != nil {
			addrs = f.Answer(node, addrs)
		}
		return addrs, nil
	}
	if f.Adjust != nil {
		f.Adjust(o)
	}
}

// List adds the address of a node to the name service, or takes it out.
func (f *Fleet) List(node string, listed bool) {
	f.listMu.Lock()
	defer f.listMu.Unlock()
	if f.listed["addr-"+node] = true; !listed {
		delete(f.listed, "addr-"+node)
	}
}

// Start opens nodes at the same time, and runs them with a handler called "h".
func (f *Fleet) Start(names ...string) {
	f.T.Helper()
	f.Open(names...)
	for _, name := range names {
		f.Run(name, "h")
	}
}

// Stop closes nodes at the same time, and fails the test unless each takes less than ten seconds.
func (f *Fleet) Stop(names ...string) {
	f.T.Helper()
	var stopping sync.WaitGroup
	began := time.Now()
	for _, name := range names {
		s := f.Nodes[name]
		delete(f.Nodes, name)
		stopping.Go(func() {
			_ = f.EndRun(name) // the last ones have nobody to tell
			if err := s.Close(); err != nil || time.Since(began) >= 10*time.Second {
				f.T.Errorf("Close of %s after %v: %v", name, time.Since(began), err)
			}
			f.List(name, false)
		})
	}
	stopping.Wait()
}

// Crash ends nodes without a word, with their machines.
func (f *Fleet) Crash(names ...string) {
	f.Kill(names...)
	for _, name := range names {
		f.List(name, false)
	}
}

// Members returns the members that the leader knows, and those of them that vote, sorted by name.
func (f *Fleet) Members() (members, voters []string) {
	for _, m := range f.LeaderNode().Status().Members {
		if !m.Removed {
			members = append(members, m.Node)
		}
		if m.Voter {
			voters = append(voters, m.Node)
		}
	}
	return members, voters
}

// Log returns what a node has logged. CHRONOS_LOG=1 also prints it.
func (f *Fleet) Log(node string) string {
	f.listMu.Lock()
	defer f.listMu.Unlock()
	if log := f.logs[node]; log != nil {
		return log.String()
	}
	return ""
}

type fleetLog struct {
	fleet *Fleet
	node  string
}

// Write implements io.Writer.
func (l fleetLog) Write(line []byte) (int, error) {
	f := l.fleet
	f.listMu.Lock()
	defer f.listMu.Unlock()
	if os.Getenv("CHRONOS_LOG") != "" {
		_, _ = os.Stderr.WriteString(l.node + " " + string(line))
	}
	if f.logs[l.node] == nil {
		f.logs[l.node] = &strings.Builder{}
	}
	return f.logs[l.node].Write(line)
}
