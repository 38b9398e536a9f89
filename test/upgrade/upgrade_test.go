//go:build campaign

package upgrade

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testport"
)

var previous = flag.String("previous", "", "the commit to upgrade from; without it the test is skipped")

// thisTree is the root of the repository.
const thisTree = "../.."

// treeOf returns the source of a commit with this folder's programs in it, or thisTree for "". All tests share it, so
// that it compiles once. The programs may use only the language that the go.mod of that commit allows.
func treeOf(t *testing.T, commit string) string {
	t.Helper()
	if commit == "" {
		return thisTree
	}
	tree := filepath.Join(programDir, url.PathEscape("tree-"+commit))
	programs := filepath.Join(tree, "test", "upgrade")
	must(t, command(t, ".", "mkdir", "-p", programs))
	archive := command(t, thisTree, "git", "archive", "--format=tar", "-o", filepath.Join(tree, "tree.tar"), commit, ".", ":!test/upgrade")
	if out, err := archive.CombinedOutput(); err != nil {
		t.Skipf("the older program is in the history of the repository, which is not here: %v\n%s", err, out)
	}
	must(t, command(t, tree, "tar", "xf", "tree.tar"))
	must(t, command(t, ".", "cp", "-r", "node", "internal", programs))
	return tree
}

// program builds the node with a commit, once for all tests.
func program(t *testing.T, commit string) string {
	t.Helper()
	binary := filepath.Join(programDir, url.PathEscape("node-"+commit))
	if _, err := os.Stat(binary); err != nil {
		must(t, goCommand(t, treeOf(t, commit), "build", "-buildvcs=false", "-o", binary, "./test/upgrade/node"))
	}
	return binary
}

// goCommand runs go in a tree. That of an older commit is outside of CI's workspace.
func goCommand(t *testing.T, tree string, args ...string) *exec.Cmd {
	cmd := command(t, tree, "go", args...)
	if tree != thisTree {
		cmd.Env = append(cmd.Environ(), "GOWORK=off")
	}
	return cmd
}

func command(t *testing.T, dir, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), name, args...) //nolint:gosec // of this test's making
	cmd.Dir = dir
	return cmd
}

func must(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
}

// line is what a node says, as its program writes it.
type line struct {
	Kind   string
	N      int
	Err    string
	Job    string
	Due    time.Time
	At     time.Time
	Token  uint64
	Rows   []chronos.Execution
	Status *struct {
		Level   int
		Members []struct{ Differs bool }
	}
}

type order struct {
	N   int         `json:"n"`
	Op  string      `json:"op"`
	Job chronos.Job `json:"job"`

	Trigger chronos.TriggerRequest `json:"trigger"`
}

// cluster is some processes, with what their handlers did.
type cluster struct {
	t     *testing.T
	names []string
	dir   string
	peers []string
	nodes map[string]*process
	args  []string // further ones for the next start

	mu     sync.Mutex
	starts map[string]int    // by job and due instant
	events map[string][]line // starts and ends, by job
}

type process struct {
	cmd   *exec.Cmd
	in    io.WriteCloser
	log   *os.File
	ready chan struct{}
	gone  chan struct{}

	mu      sync.Mutex
	n       int
	answers map[int]chan line
	held    map[string]int // starts of a job without an end
}

func newCluster(t *testing.T, names ...string) *cluster {
	c := &cluster{t: t, names: names, dir: t.TempDir(), nodes: map[string]*process{}, starts: map[string]int{}, events: map[string][]line{}}
	for _, name := range names {
		if len(names) == 1 {
			break
		}
		c.peers = append(c.peers, name+"="+testport.Addr(t))
	}
	t.Cleanup(func() {
		for _, p := range c.nodes {
			_ = p.cmd.Process.Kill()
			<-p.gone
		}
		for job, events := range c.events {
			c.checkOrder(job, events)
		}
	})
	return c
}

func (c *cluster) start(node, binary string) {
	c.t.Helper()
	log, err := os.OpenFile(filepath.Join(c.dir, node+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	p := &process{ready: make(chan struct{}), gone: make(chan struct{}), answers: map[int]chan line{}, held: map[string]int{}, log: log}
	p.cmd = exec.Command(binary, "-node", node, "-dir", filepath.Join(c.dir, node), "-peers", strings.Join(c.peers, ",")) //nolint:gosec // of this test's making
	p.cmd.Args = append(p.cmd.Args, c.args...)
	p.cmd.Stderr = log
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		c.t.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.nodes[node] = p
	go c.listen(p, out)
}

// listen notes what a process says until it is gone.
func (c *cluster) listen(p *process, out io.Reader) {
	defer close(p.gone)
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var l line
		if json.Unmarshal(lines.Bytes(), &l) != nil {
			continue // the last one of a process that was killed
		}
		switch l.Kind {
		case "ready":
			close(p.ready)
		case "start":
			c.begin(p, l)
		case "end":
			c.end(p, l)
		case "answer":
			p.mu.Lock()
			p.answers[l.N] <- l
			p.mu.Unlock()
		}
	}
	_ = p.cmd.Wait()
	_ = p.log.Close()
	for job, n := range p.held { // it was killed
		for range n {
			c.end(p, line{Kind: "end", Job: job, At: time.Now()})
		}
	}
}

func (c *cluster) begin(p *process, l line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.starts[l.Job+l.Due.String()]++
	c.events[l.Job] = append(c.events[l.Job], l)
	p.held[l.Job]++
}

func (c *cluster) end(p *process, l line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events[l.Job] = append(c.events[l.Job], l)
	p.held[l.Job]--
}

const patience = time.Minute

func (c *cluster) awaitReady(node string) {
	c.t.Helper()
	p := c.nodes[node]
	select {
	case <-p.ready:
	case <-p.gone:
		c.t.Fatalf("node %s ended:\n%s", node, c.logOf(node))
	case <-time.After(patience):
		c.t.Fatalf("node %s is not ready:\n%s", node, c.logOf(node))
	}
}

func (c *cluster) logOf(node string) string {
	text, _ := os.ReadFile(filepath.Join(c.dir, node+".log"))
	return string(text[max(0, len(text)-4000):])
}

// stop ends a process in order, or at once.
func (c *cluster) stop(node string, signal syscall.Signal) {
	c.t.Helper()
	p := c.nodes[node]
	if err := p.cmd.Process.Signal(signal); err != nil {
		c.t.Fatal(err)
	}
	select {
	case <-p.gone:
	case <-time.After(patience):
		c.t.Fatalf("node %s does not stop:\n%s", node, c.logOf(node))
	}
}

func (c *cluster) ask(node string, o order) (line, error) {
	c.t.Helper()
	p := c.nodes[node]
	got := make(chan line, 1)
	p.mu.Lock()
	p.n++
	o.N = p.n
	p.answers[o.N] = got
	p.mu.Unlock()
	text, err := json.Marshal(o)
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := fmt.Fprintf(p.in, "%s\n", text); err != nil {
		return line{}, err
	}
	select {
	case l := <-got:
		if l.Err != "" {
			return l, errors.New(l.Err)
		}
		return l, nil
	case <-p.gone:
		c.t.Fatalf("node %s ended:\n%s", node, c.logOf(node))
	case <-time.After(patience):
		c.t.Fatalf("node %s does not answer:\n%s", node, c.logOf(node))
	}
	return line{}, nil
}

// insist repeats an order that fails, as it may while a busy cluster has no leader.
func (c *cluster) insist(node string, o order) line {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		l, err := c.ask(node, o)
		if err == nil {
			return l
		}
		if time.Since(began) > patience {
			c.t.Fatalf("%s on %s: %v\n%s", o.Op, node, err, c.logOf(node))
		}
	}
}

func (c *cluster) level(node string) int {
	l, err := c.ask(node, order{Op: "status"})
	if err != nil {
		c.t.Fatalf("status of %s: %v\n%s", node, err, c.logOf(node))
	}
	return l.Status.Level
}

// restart ends a process, and goes on with another program.
func (c *cluster) restart(node, binary string, signal syscall.Signal) {
	c.t.Helper()
	c.stop(node, signal)
	c.start(node, binary)
	c.awaitReady(node)
}

// work puts jobs that are due every second, of which none may be left out.
func (c *cluster) work() (begin time.Time) {
	c.t.Helper()
	for i := range jobs {
		c.put("a", chronos.Job{ID: fmt.Sprint("job-", i), Handler: "work", Schedule: chronos.Every(time.Second), Misfire: chronos.MisfireAll, Overlap: chronos.OverlapBufferAll})
	}
	c.bookItems()
	return time.Now().Truncate(time.Second).Add(2 * time.Second)
}

const jobs = 10

// rated is a job that the newer program stores, and the older one must run in the same way.
func rated() chronos.Job {
	return chronos.Job{
		ID: "rated", Handler: "work", Schedule: chronos.Every(time.Second), PauseAfterFailures: 3,
		Concurrency: chronos.Concurrency{Key: "k", Rate: 1, Per: ratePeriod},
	}
}

const ratePeriod = 2 * time.Second

// checkRate checks that the job of rated runs as often as its rate allows.
func (c *cluster) checkRate(node, id string) {
	c.t.Helper()
	ran := successes(c.awaitLedger(node, id, "two successes", func(rows []chronos.Execution) bool { return len(successes(rows)) >= 2 }))
	// The rate counts starts, at times that the ledger lacks. Each comes no sooner than its due time
	// and a period after the one before, however late a process is.
	var earliest time.Time
	for _, x := range ran {
		if x.Due.After(earliest) {
			earliest = x.Due
		}
		if x.EndedAt.Before(earliest) {
			c.t.Errorf("%s due %v ended at %v, and its rate allows no start before %v", id, x.Due, x.EndedAt, earliest)
		}
		earliest = earliest.Add(ratePeriod)
	}
}

// successes returns the executions that succeeded, oldest first.
func successes(rows []chronos.Execution) []chronos.Execution {
	rows = slices.DeleteFunc(slices.Clone(rows), func(x chronos.Execution) bool { return x.Status != chronos.StatusSucceeded })
	slices.SortFunc(rows, func(a, b chronos.Execution) int { return a.Due.Compare(b.Due) })
	return rows
}

// awaitLedger reads a job's ledger on a node until it has what is wanted.
func (c *cluster) awaitLedger(node, job, wanted string, has func([]chronos.Execution) bool) []chronos.Execution {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < patience; time.Sleep(100 * time.Millisecond) {
		if l := c.insist(node, order{Op: "ledger", Job: chronos.Job{ID: job}}); has(l.Rows) {
			return l.Rows
		}
	}
	c.t.Fatalf("the ledger of %s on %s lacks %s:\n%s", job, node, wanted, c.logOf(node))
	return nil
}

// goesOn checks that the older program, on every node, continues the work of the newer one. One node after the other
// goes back, and stores the job of rated again.
func (c *cluster) goesOn(older string, begin time.Time) {
	c.t.Helper()
	job := rated()
	for _, n := range c.names {
		c.restart(n, older, syscall.SIGTERM)
		job.PauseAfterFailures++
		c.put(n, job)
	}
	back := time.Now()
	c.awaitLedger("a", job.ID, "a success of the older program", func(rows []chronos.Execution) bool {
		return slices.ContainsFunc(successes(rows), func(x chronos.Execution) bool { return x.Due.After(back) })
	})
	c.checkAll(begin)
	c.checkRate("a", job.ID)
}

// programs builds the older and this one. Call it before t.Parallel, because the tests share them.
func programs(t *testing.T) (older, newer string) {
	t.Helper()
	if *previous == "" {
		t.Skip("-previous names the commit to upgrade from: make upgrade")
	}
	return program(t, *previous), program(t, "")
}

// A cluster at work is upgraded node by node, and goes back node by node; one node is killed each
// time. No due time is lost, none runs twice.
func TestClusterThereAndBack(t *testing.T) {
	older, newer := programs(t)
	t.Parallel()
	c := newCluster(t, "a", "b", "c")
	for _, n := range c.names {
		c.start(n, older)
	}
	for _, n := range c.names {
		c.awaitReady(n)
	}
	begin := c.work()
	time.Sleep(2 * time.Second)
	level := c.level("a")
	job := rated()
	roll := func(binary string) {
		for i, n := range c.names {
			c.restart(n, binary, []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGTERM}[i])
			time.Sleep(time.Second)
		}
	}
	roll(newer)
	if at := c.level("a"); at != level {
		t.Errorf("level %d after the upgrade, %d before: there is no way back", at, level)
	}
	roll(older)
	roll(newer)
	c.put("b", job)
	time.Sleep(4 * ratePeriod)
	c.checkAll(begin)
	c.checkRate("c", job.ID)
	c.goesOn(older, begin)
}

// The same with one process.
func TestOneProcessThereAndBack(t *testing.T) {
	older, newer := programs(t)
	t.Parallel()
	c := newCluster(t, "a")
	c.start("a", older)
	c.awaitReady("a")
	begin := c.work()
	time.Sleep(2 * time.Second)
	level := c.level("a") // a new directory begins at the highest level of its program
	job := rated()
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		for _, binary := range []string{newer, older} {
			c.restart("a", binary, signal)
			time.Sleep(2 * time.Second)
		}
	}
	c.restart("a", newer, syscall.SIGTERM)
	if at := c.level("a"); at != level {
		t.Errorf("level %d before anything has needed it", at)
	}
	c.put("a", job)
	time.Sleep(4 * ratePeriod)
	c.checkAll(begin)
	c.checkRate("a", job.ID)
	c.goesOn(older, begin)
}

func (c *cluster) checkAll(begin time.Time) {
	c.t.Helper()
	end := time.Now().Add(-2 * time.Second)
	for i := range jobs {
		c.check(fmt.Sprint("job-", i), begin, end)
	}
	c.checkItems(end)
}

func (c *cluster) put(node string, job chronos.Job) {
	c.t.Helper()
	if _, err := c.ask(node, order{Op: "put", Job: job}); err != nil {
		c.t.Fatalf("put on %s: %v\n%s", node, err, c.logOf(node))
	}
}

// check holds a job's ledger, as each node has it, against every second of a time
// and against what ran.
func (c *cluster) check(job string, begin, end time.Time) {
	c.t.Helper()
	for _, n := range c.names {
		c.mu.Lock()
		startsBefore := maps.Clone(c.starts) // the ledger cannot count attempts that start after it is read
		c.mu.Unlock()
		ledger := c.awaitLedger(n, job, "the newest due times", func(rows []chronos.Execution) bool {
			return slices.ContainsFunc(rows, func(x chronos.Execution) bool { return !x.Due.Before(end) })
		})
		rows := map[int64]int{}
		for _, x := range ledger {
			for i := range x.Count {
				rows[x.Due.Unix()+int64(i)]++
			}
		}
		for at := begin; at.Before(end); at = at.Add(time.Second) {
			if rows[at.Unix()] != 1 {
				c.t.Errorf("%s on %s: %d rows for %v", job, n, rows[at.Unix()], at)
			}
		}
		c.mu.Lock()
		for _, x := range ledger {
			if x.Status == chronos.StatusSucceeded && c.starts[job+x.Due.String()] == 0 {
				c.t.Errorf("%s due %v succeeded and never started", job, x.Due)
			}
			if n := startsBefore[job+x.Due.String()]; n > x.Attempt {
				c.t.Errorf("%s due %v started %d times in %d attempts", job, x.Due, n, x.Attempt)
			}
		}
		c.mu.Unlock()
	}
}

// checkOrder checks that a job ran once at a time, with rising tokens. It goes by the times that the
// processes wrote, because their outputs are read in any order. All processes must have ended.
func (c *cluster) checkOrder(job string, events []line) {
	slices.SortStableFunc(events, func(a, b line) int { return a.At.Compare(b.At) })
	live, token := 0, uint64(0)
	for _, l := range events {
		if l.Kind == "end" {
			live--
			continue
		}
		if live++; live > 1 {
			c.t.Errorf("%s ran %d times at once at %v", job, live, l.At)
		}
		if l.Token <= token {
			c.t.Errorf("%s: token %d after %d", job, l.Token, token)
		}
		token = max(token, l.Token)
	}
}
