//go:build week

package week

import (
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// token is that of the workers' API. It and the cluster's secret protect nothing but this test.
const (
	token         = "week"
	clusterSecret = "YSBiYWQgd2VlayBvZiBvbmUgc21hbGwgd2ViIHNob3A="
)

// machine runs the web process or a worker.
type machine struct {
	name, http string
	cluster    string // a worker's address for the others
	release    string
	process    *process // nil while the machine is meant to be down
}

func (w *week) disk(m *machine) string { return filepath.Join(w.dir, "disks", m.name) }

// start starts the machine's release, and does not wait for it.
func (w *week) start(m *machine) {
	w.Helper()
	args := append([]string{"-http", m.http, "-dir", w.disk(m), "-customers", "0"}, w.database.flags...)
	if m == w.web {
		args = append(args, "-role", "web", "-workers", w.api)
	} else {
		var peers []string
		for _, n := range w.workers {
			peers = append(peers, n.cluster)
		}
		args = append(args, "-role", "worker", "-node", m.name,
			"-mail", w.mailURL, "-day", w.day().String(), "-backups", w.backups(), "-backup-every", w.backupEvery.String())
		if len(peers) > 1 {
			args = append(args, "-listen", m.cluster, "-peers", strings.Join(peers, ","))
		}
	}
	env := []string{"SHOP_TOKEN=" + token, "SHOP_CLUSTER_SECRET=" + clusterSecret, "ZONEINFO=" + filepath.Join(w.dir, "zones")}
	m.process = w.launch(m.name, env, m.release, args...)
}

func (w *week) backups() string { return filepath.Join(w.dir, "backups") }

func (w *week) isReady(m *machine) bool {
	if m == w.web {
		return answers("http://" + m.http + "/search")
	}
	return answers("http://" + m.http + "/readyz")
}

// awaitReady restarts a process that ends meanwhile, as every platform does: New gives up after a minute.
func (w *week) awaitReady(machines ...*machine) {
	w.Helper()
	w.await("the processes are ready", func() bool {
		w.supervise(machines...)
		return !slices.ContainsFunc(machines, func(m *machine) bool { return !w.isReady(m) })
	})
}

// supervise restarts the processes that have ended. The shop reports an error with the code 1; only one release may crash.
func (w *week) supervise(machines ...*machine) {
	w.Helper()
	for _, m := range machines {
		if m.process.hasEnded() {
			w.say("%s has ended with %v, and starts again", m.name, m.process.ProcessState)
			if m.release != w.crashing && m.process.ProcessState.ExitCode() != 1 {
				w.Errorf("%s has crashed with a good release", m.name)
			}
			w.start(m)
		}
	}
}

// replace stops the process of a machine, and starts a release.
func (w *week) replace(m *machine, release string) {
	w.Helper()
	w.stop(m.name, m.process)
	m.release = release
	w.start(m)
}

// rollOut deploys a release one by one, and to the workers first (docs/deploying.md). It calls between before
// the turn of the web tier.
func (w *week) rollOut(release string, between func()) {
	w.Helper()
	w.say("rolling out %s", filepath.Base(release))
	for _, m := range w.workers {
		w.replace(m, release)
		w.awaitReady(m)
	}
	between()
	w.gate.Lock()
	defer w.gate.Unlock()
	w.replace(w.web, release)
	w.awaitReady(w.web)
}

// leader returns the worker that leads, or the only one.
func (w *week) leader() *machine {
	var leader int
	w.await("a worker leads", func() bool {
		name := ask[struct{ Cluster struct{ Leader string } }](w, "status").Cluster.Leader
		leader = slices.IndexFunc(w.workers, func(m *machine) bool { return m.name == name || len(w.workers) == 1 })
		return leader >= 0
	})
	return w.workers[leader]
}

// destroy kills machines at once, and takes their disks.
func (w *week) destroy(machines ...*machine) {
	w.Helper()
	for _, m := range machines {
		m.process.Process.Kill()
	}
	for _, m := range machines {
		<-m.process.ended
		m.process = nil
		w.must(os.RemoveAll(w.disk(m)))
		w.say("%s is gone, with its disk", m.name)
	}
}

// balance is the load balancer before the workers' API. It chooses any that is ready.
func (w *week) balance(rw http.ResponseWriter, r *http.Request) {
	for _, i := range rand.Perm(len(w.workers)) {
		if m := w.workers[i]; w.isReady(m) {
			proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: m.http})
			proxy.ErrorHandler = func(rw http.ResponseWriter, _ *http.Request, err error) {
				http.Error(rw, err.Error(), http.StatusBadGateway)
			}
			proxy.ServeHTTP(rw, r)
			return
		}
	}
	http.Error(rw, "no worker is ready", http.StatusServiceUnavailable)
}
