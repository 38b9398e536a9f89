//go:build week

package week

import (
	"bytes"
	"flag"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var onlyMeasure = flag.Bool("measure", false, "TestGuest only measures the memory, so that a worker above its limit lives on")

const (
	guestMemoryMiB = 256
	guestVolumeMiB = 1024
	// usefulMiB is how much of the volume payloads must be able to take, and shrunkMiB what may be in use without them.
	usefulMiB = 170
	shrunkMiB = 160
)

// TestGuest runs the shop with large payloads in small containers, beside its usual traffic.
func TestGuest(t *testing.T) {
	dir := t.TempDir()
	programs := programs{
		command: build(t, "cmd/chronos", filepath.Join(dir, "chronos"), nil),
		first:   build(t, "examples/shop", filepath.Join(dir, "shop"), withInvoices),
	}
	t.Run("alone", func(t *testing.T) { newGuest(t, programs, 1).live() })
	t.Run("three", func(t *testing.T) { newGuest(t, programs, 3).live() })
}

// guest is the shop in containers.
type guest struct {
	*week
	archive    *archive
	containers []*container // of the workers
}

func newGuest(t *testing.T, programs programs, workers int) *guest {
	g := &guest{week: newWeek(t, programs), archive: &archive{received: map[string]bool{}}}
	g.workers = g.workers[:workers]
	g.backupEvery = 30 * time.Second
	receivers := http.NewServeMux()
	receivers.Handle("/", g.mail)
	receivers.Handle("/invoices", g.archive)
	g.mailURL = g.serve(receivers)
	for _, m := range g.workers {
		c := g.newContainer(m, guestVolumeMiB, guestMemoryMiB, !*onlyMeasure)
		m.release = c.program
		g.containers = append(g.containers, c)
	}
	return g
}

func (g *guest) live() {
	stopTraffic := g.begin(sqlite(filepath.Join(g.dir, "shop.db")))
	g.phase("an outage until the disk is full", g.outage)
	g.phase("a backup by hand", func() { g.chronos("backup", filepath.Join(g.TempDir(), "by-hand.backup")) })
	g.phase("a kill", func() { g.restart(g.leader()) })
	if len(g.workers) > 1 {
		g.phase("a join", func() { g.renew(g.leader()) })
	}
	g.phase("the repair", g.repair)
	g.phase("a second outage", g.outage)
	g.phase("a restore", func() {
		g.awaitBackup() // this one may have begun before the last invoice
		g.awaitBackup()
		g.renew(g.workers...)
	})
	g.phase("the second repair", g.repair)
	stopTraffic()
	g.phase("space comes back", func() {
		g.awaitAlive("the files have shrunk", func() bool {
			return !slices.ContainsFunc(g.containers, func(c *container) bool { return c.now().disk > shrunkMiB })
		})
	})
	g.awaitVerdict(time.Now())
	for _, m := range g.workers {
		log, err := os.ReadFile(filepath.Join(g.dir, m.name+".log"))
		g.must(err)
		if bytes.Contains(log, []byte("refusing writes")) {
			g.Errorf("%s has refused more than new work", m.name)
		}
	}
}

// phase runs a part of the campaign, and checks what the workers have needed for it.
func (g *guest) phase(name string, run func()) {
	g.say("=== %s", name)
	defer func() {
		for i, m := range g.workers {
			peak := g.containers[i].takePeak()
			g.say("%s has used at most %d MiB of memory and %d MiB of its volume", m.name, peak.memory, peak.disk)
			if peak.memory > guestMemoryMiB {
				g.Errorf("%s: %s has needed %d MiB of memory", name, m.name, peak.memory)
			}
		}
	}()
	run()
	g.wantAlive()
}

func (g *guest) wantAlive() {
	for _, m := range g.workers {
		if m.process.hasEnded() {
			g.Fatalf("%s has ended with %v", m.name, m.process.ProcessState)
		}
	}
}

// awaitAlive is await, during which no worker may end.
func (g *guest) awaitAlive(what string, done func() bool) {
	g.Helper()
	g.await(what, func() bool {
		g.wantAlive()
		return done()
	})
}

// outage orders invoices of 1 to 200 KB while their archive is down, until the workers refuse them.
func (g *guest) outage() {
	isFirst := len(g.archive.accepted) == 0 // later, the history of the shop takes a part of the room
	g.archive.setDown(true)
	var mu sync.Mutex
	var accepted int
	var refusal string
	send := func(size int) {
		status, answer := g.archive.order(g.week, size)
		mu.Lock()
		defer mu.Unlock()
		switch status {
		case http.StatusAccepted:
			accepted += size
		case http.StatusInsufficientStorage:
			refusal = answer
		}
	}
	for refusal == "" {
		before := accepted
		g.awaitAlive("an invoice is accepted or refused", func() bool {
			var senders sync.WaitGroup
			for range 8 {
				size := int(1000 * math.Pow(200, g.chance.Float64()))
				senders.Go(func() { send(size) })
			}
			senders.Wait()
			return accepted > before || refusal != ""
		})
	}
	g.say("%d invoices wait, with %d MiB: %s", g.archive.missing(), accepted>>20, refusal)
	if (isFirst && accepted>>20 < usefulMiB) || !strings.Contains(refusal, "new work is refused") {
		g.Errorf("refused after %d MiB: %s", accepted>>20, refusal)
	}
	g.diagnose("status", "New work is refused")
}

func (g *guest) repair() {
	g.archive.setDown(false)
	g.chronos("retry", "--all", "--kind", "invoice")
	defer func() { g.say("%d invoices are missing", g.archive.missing()) }()
	g.awaitAlive("all invoices have arrived", func() bool {
		g.tryCommand("redrive", "--all", "--kind", "invoice") // again and again: a last attempt may have been under way
		time.Sleep(2 * time.Second)
		return g.archive.missing() == 0
	})
	g.awaitAlive("an invoice is accepted", func() bool {
		status, _ := g.archive.order(g.week, 200_000)
		return status == http.StatusAccepted
	})
	g.awaitAlive("it has arrived", func() bool { return g.archive.missing() == 0 })
}

// restart kills a worker, and starts it again.
func (g *guest) restart(m *machine) {
	m.process.kill()
	g.start(m)
	g.awaitAlive(m.name+" is ready", func() bool { return g.isReady(m) })
}

// renew kills workers, and starts them with empty volumes.
func (g *guest) renew(machines ...*machine) {
	for _, m := range machines {
		m.process.kill()
	}
	for _, m := range machines {
		g.must(os.RemoveAll(filepath.Join(g.disk(m), m.name)))
		g.start(m)
	}
	for _, m := range machines {
		g.awaitAlive(m.name+" is ready", func() bool { return g.isReady(m) })
	}
}
