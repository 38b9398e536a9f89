package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
)

// These handlers play nodes that answer GET /backup.

func nodeWithLeader(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "current") }

func survivor(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery == "own_state=true" {
		w.Header().Set("Chronos-Without-Leader", "true")
		_, _ = io.WriteString(w, "stale")
		return
	}
	http.Error(w, `{"status": 503, "code": "no-leader", "detail": "no leader"}`, http.StatusServiceUnavailable)
}

func TestBackupOfANodeWithoutALeader(t *testing.T) {
	type nodes []http.HandlerFunc // behind one address; each new connection reaches the next
	for name, c := range map[string]struct {
		nodes         nodes
		before, after string // the content of the file
		code          int
		says          string
	}{
		"a new file":                {nodes{survivor}, "", "stale", exitDone, "WARNING"},
		"a new file, for a script":  {nodes{survivor}, "", "stale", exitDone, `"own_state":true`},
		"a good file":               {nodes{survivor}, "good", "good", exitFailed, "name a file that does not exist"},
		"another node has a leader": {nodes{survivor, nodeWithLeader}, "good", "current", exitDone, "!WARNING"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTerminal(t)
			connections := 0
			w.transport = inProcess{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				node := c.nodes[connections%len(c.nodes)]
				if r.Header.Get("Connection") == "close" {
					connections++
				}
				node(w, r)
			})}
			file := filepath.Join(t.TempDir(), "jobs.backup")
			if c.before != "" {
				if err := os.WriteFile(file, []byte(c.before), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			w.says(c.code, "backup --json "+file, c.says)
			if got, _ := os.ReadFile(file); string(got) != c.after {
				t.Errorf("the file has %q, want %q", got, c.after)
			}
		})
	}
}
