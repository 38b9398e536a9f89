package drill

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/testport"
)

// drill is the platform on which the processes run.
type drill struct {
	t           *testing.T
	dir, secret string
	log         *os.File
	store       backup.Store
	s3          string
	processes   []*process
	// excusedFrom has, for each process that was killed, the time from which its acknowledged calls may be lost.
	excusedFrom map[string]time.Time
}

// process is an instance of the program.
type process struct {
	nodeConfig
	cmd   *exec.Cmd
	began time.Time
	ended chan struct{}
	err   error // how it has ended
}

func newDrill(t *testing.T) *drill {
	t.Parallel()
	secret := make([]byte, 32)
	rand.Read(secret)
	d := &drill{t: t, dir: t.TempDir(), secret: base64.StdEncoding.EncodeToString(secret), excusedFrom: map[string]time.Time{}}
	var err error
	d.log, err = os.OpenFile(d.path("log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	d.must(errors.Join(err, os.WriteFile(d.path("journal"), nil, 0o600)))
	d.startStore()
	t.Cleanup(func() {
		for _, p := range d.processes {
			_ = p.cmd.Process.Kill()
			<-p.ended
		}
		d.log.Close()
		if log := regexp.MustCompile(`.*"chronos: job created".*\n`).ReplaceAllString(d.readLog(), ""); t.Failed() {
			t.Logf("the end of the nodes' log:\n%s", log[max(0, len(log)-30000):])
		}
	})
	return d
}

func (d *drill) path(name string) string { return filepath.Join(d.dir, name) }

func (d *drill) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *drill) await(what string, done func() bool) {
	d.t.Helper()
	for began := time.Now(); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 3*time.Minute {
			d.t.Fatalf("still waiting for %s", what)
		}
	}
}

func (d *drill) readLog() string {
	log, err := os.ReadFile(d.path("log"))
	d.must(err)
	return string(log)
}

// set creates or removes loadFile or busyFile.
func (d *drill) set(file string, on bool) {
	if on {
		d.must(os.WriteFile(d.path(file), nil, 0o600))
	} else {
		d.must(os.RemoveAll(d.path(file)))
	}
}

// start starts the processes of a release, with new names, addresses and disks. The processes that have the same
// DNS name discover each other. Without replicas, there is one process and no cluster.
func (d *drill) start(release, replicas int, dnsName string) (started []*process) {
	for i := range max(replicas, 1) {
		started = append(started, d.launch(nodeConfig{
			Shared: d.dir, Name: fmt.Sprintf("n%d%c", release, 'a'+i), S3: d.s3,
			Replicas: replicas, Addr: testport.Addr(d.t), Secret: d.secret, Addresses: d.path(dnsName),
		}))
	}
	return started
}

// launch starts a process, which finds its directory if it has run before.
func (d *drill) launch(c nodeConfig) *process {
	config, err := json.Marshal(c)
	d.must(err)
	p := &process{nodeConfig: c, cmd: exec.Command(os.Args[0], "-test.run=^TestNode$", "-test.timeout=15m"), began: time.Now(), ended: make(chan struct{})}
	p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = append(os.Environ(), "DRILL_NODE="+string(config)), d.log, d.log
	d.must(p.cmd.Start())
	go func() {
		p.err = p.cmd.Wait()
		close(p.ended)
	}()
	d.processes = append(d.processes, p)
	d.updateDNS(c.Addresses)
	return p
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// updateDNS lists the processes that run.
func (d *drill) updateDNS(file string) {
	var addrs []string
	for _, p := range d.processes {
		if p.Addresses == file && !p.hasEnded() {
			addrs = append(addrs, p.Addr)
		}
	}
	d.must(os.WriteFile(file+".new", []byte(strings.Join(addrs, "\n")), 0o600))
	d.must(os.Rename(file+".new", file))
}

func (d *drill) awaitReady(group []*process) {
	d.t.Helper()
	for _, p := range group {
		d.await(p.Name+" to be ready", func() bool {
			if p.hasEnded() {
				d.t.Fatalf("%s has ended before it was ready: %v", p.Name, p.err)
			}
			return slices.ContainsFunc(d.journal("ready")[p.Name], p.began.Before)
		})
	}
}

func (d *drill) signal(group []*process, signal os.Signal) {
	for _, p := range group {
		fmt.Fprintf(d.log, "time=%s the platform sends %s the signal %q\n", time.Now().Format("2006-01-02T15:04:05.000Z07:00"), p.Name, signal)
		d.must(p.cmd.Process.Signal(signal))
	}
}

func (d *drill) awaitEnd(group []*process) {
	d.t.Helper()
	for _, p := range group {
		d.await(p.Name+" to end", p.hasEnded)
		d.updateDNS(p.Addresses)
	}
}

// stop sends SIGTERM to processes at once, and expects them to exit with 0. Their disks go with them.
func (d *drill) stop(group []*process) {
	d.t.Helper()
	d.signal(group, syscall.SIGTERM)
	d.awaitEnd(group)
	for _, p := range group {
		if p.err != nil {
			lines := regexp.MustCompile(`.*\b`+p.Name+`\b.*\n`).FindAllString(d.readLog(), -1)
			d.t.Errorf("the clean stop of %s has ended with %v:\n%s", p.Name, p.err, strings.Join(lines[max(0, len(lines)-12):], ""))
		}
		d.must(os.RemoveAll(filepath.Join(d.path("disks"), p.Name)))
	}
}

// kill ends processes at once, with their disks.
func (d *drill) kill(group []*process) {
	d.signal(group, syscall.SIGKILL)
	d.awaitEnd(group)
	for _, p := range group {
		d.must(os.RemoveAll(filepath.Join(d.path("disks"), p.Name)))
	}
}

// lose kills processes that have the only copy of the state. What they have acknowledged since the newest backup may be lost.
func (d *drill) lose(group []*process) {
	d.kill(group)
	saved := d.newestBackup()
	for _, p := range group {
		d.excusedFrom[p.Name] = saved
	}
}
