//go:build week

package week

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testdb"
	"github.com/chronos-go/chronos/internal/testutil/testport"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

var (
	minute = flag.Duration("minute", 500*time.Millisecond, "how long a minute of the alert rules takes")
	pace   = flag.Int("pace", 1, "multiplies the traffic and the flood")
	random = flag.Bool("random", false, "after the rollout, the troubles come in the order that the seed gives")
	keep   = flag.String("keep", "", "a directory in which the logs and disks of each week stay")
)

// patience is how long the week waits for anything. Only a failure takes that long.
const patience = 3 * time.Minute

func TestWeek(t *testing.T) {
	programs := buildPrograms(t)
	t.Run("SQLite", func(t *testing.T) {
		w := newWeek(t, programs)
		w.live(sqlite(filepath.Join(w.dir, "shop.db")))
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		database := postgres(testdb.Postgres(t))
		newWeek(t, programs).live(database)
	})
}

// week is the shop, and the world around it.
type week struct {
	*testing.T
	programs
	dir    string
	began  time.Time
	chance *rand.Rand

	backupEvery time.Duration

	database database
	web      *machine
	workers  []*machine
	api      string       // the URL of the workers' load balancer
	gate     sync.RWMutex // holds requests while the web process is replaced

	mail       *mailServer
	mailURL    string
	prometheus string // its URL
	pager      pager
	public     public
	nines      map[string]time.Time
	incidents  []incident
}

func newWeek(t *testing.T, programs programs) *week {
	w := &week{
		T: t, programs: programs, dir: t.TempDir(), began: time.Now(), chance: testseed.Rand(t), backupEvery: 5 * *minute,
		nines: map[string]time.Time{}, public: public{erasedAt: map[string]time.Time{}},
	}
	if *keep != "" {
		var err error
		w.dir, err = os.MkdirTemp(*keep, "week-")
		w.must(err)
	}
	w.Cleanup(w.showLogs)
	w.must(os.Mkdir(w.backups(), 0o700))
	w.web = &machine{name: "web", http: testport.Addr(w), release: w.first}
	for _, name := range []string{"worker-a", "worker-b", "worker-c"} {
		w.workers = append(w.workers, &machine{name: name, http: testport.Addr(w), cluster: testport.Addr(w), release: w.first})
	}
	w.mail = newMailServer(w.newChance())
	w.mailURL, w.api = w.serve(w.mail), w.serve(http.HandlerFunc(w.balance))+"/chronos"
	return w
}

// day is that of the drip, which lasts seven.
func (w *week) day() time.Duration { return 2 * *minute }

// begin starts the shop and its traffic.
func (w *week) begin(database database) (stopTraffic func()) {
	w.database = database
	for _, m := range w.machines() {
		w.start(m)
	}
	w.awaitReady(w.machines()...)
	w.open()
	return w.startTraffic()
}

// live goes through the week, and has it judged.
func (w *week) live(database database) {
	w.startPrometheus()
	stopTraffic := w.begin(database)
	w.await("Prometheus sees the workers", w.seesAllWorkers)

	plan := slices.Clone(troubles)
	if later := plan[1:]; *random {
		w.chance.Shuffle(len(later), func(i, j int) { later[i], later[j] = later[j], later[i] })
	}
	for _, trouble := range plan {
		w.say("=== %s", trouble.name)
		w.incidents = append(w.incidents, incident{name: trouble.name, began: time.Now()})
		trouble.happen(w)
		w.incidents[len(w.incidents)-1].ended = time.Now()
	}

	w.say("=== the week is over")
	stopTraffic()
	w.signUp(usualTenant) // when this drip has ended, each obsolete one has had its time
	w.awaitVerdict(time.Now())
	w.diagnose("status", "0 failing, 0 overdue, 0 paused")
}

func (w *week) machines() []*machine { return append([]*machine{w.web}, w.workers...) }

// awaitVerdict gives the shop time for the work that is left. What it has done wrong, no time mends.
func (w *week) awaitVerdict(closed time.Time) {
	var h history
	var v verdict
	defer func() {
		w.say("%d customers, %d erased, %d orders, %d mails, %d alerts", len(h.customers), len(h.erased), len(h.orders), len(h.mails), len(h.alerts))
		if len(v) > 0 {
			w.Errorf("the judge has %d complaints:\n%s", len(v), strings.Join(v[:min(len(v), 30)], "\n"))
		}
	}()
	w.awaitEvery(*minute, "the judge is content", func() bool {
		h = w.history(closed)
		v = judge(h)
		return len(v) == 0
	})
}

func (w *week) history(closed time.Time) history {
	h := history{records: w.records(), nines: w.nines, mails: w.mail.mails(), incidents: w.incidents, alerts: w.pager.all(), closed: closed}
	w.public.mu.Lock()
	defer w.public.mu.Unlock()
	h.erased = maps.Clone(w.public.erasedAt)
	return h
}

func (w *week) await(what string, done func() bool) {
	w.Helper()
	w.awaitEvery(50*time.Millisecond, what, done)
}

func (w *week) awaitEvery(pause time.Duration, what string, done func() bool) {
	w.Helper()
	// The longest rule looks back an hour.
	for deadline := time.Now().Add(patience + 60**minute); !done(); time.Sleep(pause) {
		if time.Now().After(deadline) {
			stdout, stderr, _ := w.tryCommand("status")
			w.Fatalf("waited in vain until %s\n$ chronos status\n%s%s", what, stdout, stderr)
		}
	}
}

// repeat calls do in the background, until stop is called or the test ends.
func (w *week) repeat(every time.Duration, do func()) (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(every); ctx.Err() == nil; {
			select {
			case <-tick:
				do()
			case <-ctx.Done():
			}
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	w.Cleanup(stop)
	return stop
}

// serve returns the URL of a server that ends with the test.
func (w *week) serve(h http.Handler) string {
	server := httptest.NewServer(h)
	w.Cleanup(server.Close)
	return server.URL
}

// newChance returns random numbers for another goroutine.
func (w *week) newChance() *rand.Rand { return rand.New(rand.NewPCG(w.chance.Uint64(), 0)) }

// write creates a file in the week's directory, and returns its path.
func (w *week) write(name string, content []byte) string {
	w.Helper()
	path := filepath.Join(w.dir, name)
	w.must(os.MkdirAll(filepath.Dir(path), 0o700))
	w.must(os.WriteFile(path, content, 0o600))
	return path
}

// say adds a line to the story of the week.
func (w *week) say(format string, args ...any) {
	text := strings.ReplaceAll(fmt.Sprintf(format, args...), "\n", "\n          ")
	fmt.Fprintf(w.Output(), "%5.1f s %s\n", time.Since(w.began).Seconds(), text)
}

func (w *week) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// showLogs prints the end of each log after a failure.
func (w *week) showLogs() {
	if !w.Failed() {
		return
	}
	logs, _ := filepath.Glob(filepath.Join(w.dir, "*.log"))
	for _, log := range logs {
		text, _ := os.ReadFile(log)
		lines := strings.Split(string(text), "\n")
		w.Logf("the end of %s:\n%s", filepath.Base(log), strings.Join(lines[max(0, len(lines)-30):], "\n"))
	}
}
