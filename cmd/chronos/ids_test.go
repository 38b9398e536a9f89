package main

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"strconv"
	"testing"

	"github.com/chronos-go/chronos"
)

// TestEveryIDIsReachable: behind a proxy that cleans paths, a command reaches the job that it names.
func TestEveryIDIsReachable(t *testing.T) {
	seed, err := strconv.ParseUint(os.Getenv("CHRONOS_TEST_SEED"), 10, 64)
	if err != nil {
		seed = 1
	}
	random := rand.New(rand.NewPCG(seed, 0))
	ids := map[string]bool{"a": true, "b": true, "a/b": true, "a/../b": true, "a//b": true, "a/": true, "a/.": true}
	for parts := []string{"a", "b", "", ".", "..", "..."}; len(ids) < 20; {
		ids["a/"+parts[random.IntN(len(parts))]+"/"+parts[random.IntN(len(parts))]] = true
	}
	inIncident(t, func(t *testing.T, i *incident) {
		server := i.transport.(inProcess).handler
		i.transport = inProcess{http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.URL.Path, r.URL.RawPath = path.Clean(r.URL.Path), ""
			server.ServeHTTP(w, r)
		})}
		for id := range ids {
			if _, err := i.s.Put(t.Context(), chronos.Job{ID: id, Handler: "work"}); err != nil {
				t.Fatal(err)
			}
		}
		for id := range ids {
			i.want(exitDone, "why", id)
			var x run // --wait reads the execution by its ID
			if out := i.want(exitDone, "trigger", id, "--wait", "--json"); json.Unmarshal([]byte(out), &x) != nil || x.Job != id || !x.Final {
				t.Errorf("seed %d: trigger %s: %s", seed, id, out)
			}
		}
	})
}
