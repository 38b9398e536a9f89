//go:build campaign

package memory

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/memorygroup"
)

// sampleEvery is short, because the buffers of a compaction come and go within a fraction of a second.
const sampleEvery = 20 * time.Millisecond

var errKilledForMemory = errors.New("killed for its memory")

// process is a service, as the test sees it. The test samples its memory from outside, where neither the service's
// collector nor its container delays the samples.
type process struct {
	cmd      *exec.Cmd
	group    string // empty without a container
	orders   io.WriteCloser
	patience time.Duration
	ended    chan struct{}
	err      error // valid once ended is closed

	mu           sync.Mutex
	lines        []string
	acknowledged int
	peakKiB      int
}

// startService starts a service in a control group, or without a limit if group is empty.
func startService(t *testing.T, group string, config serviceConfig) *process {
	t.Helper()
	p := &process{group: group, ended: make(chan struct{}), acknowledged: config.From}
	p.patience = 10*time.Minute + time.Duration(config.To)*time.Millisecond // only a service that hangs needs so long
	p.cmd = exec.CommandContext(t.Context(), os.Args[0])
	if group != "" {
		p.cmd = memorygroup.Command(t.Context(), group, os.Args[0])
	}
	text, err := json.Marshal(config)
	check(t, err)
	p.cmd.Env = append(os.Environ(), serviceEnv+"="+string(text), "GOMEMLIMIT=", "GOGC=")
	p.orders, err = p.cmd.StdinPipe()
	check(t, err)
	output, err := p.cmd.StdoutPipe()
	check(t, err)
	p.cmd.Stderr = p.cmd.Stdout
	check(t, p.cmd.Start())
	t.Cleanup(p.kill) // a control group can be removed only when it is empty
	go p.sample()
	go func() {
		defer close(p.ended)
		p.read(output)
		p.err = p.cmd.Wait()
	}()
	return p
}

func (p *process) sample() {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for {
		select {
		case <-p.ended:
			return
		case <-tick.C:
			p.sampleOnce()
		}
	}
}

func (p *process) sampleOnce() {
	p.notePeak(procField(fmt.Sprint(p.cmd.Process.Pid, "/status"), "RssAnon"))
}

func (p *process) notePeak(kib int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.peakKiB = max(p.peakKiB, kib)
}

// takePeak returns the most anonymous memory since the last call, in MiB, rounded up.
func (p *process) takePeak() int {
	p.sampleOnce() // a phase may be shorter than sampleEvery
	p.mu.Lock()
	defer p.mu.Unlock()
	peak := p.peakKiB
	p.peakKiB = 0
	return (peak + 1023) >> 10
}

func (p *process) read(output io.Reader) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		p.mu.Lock()
		if _, err := fmt.Sscanf(lines.Text(), acknowledgedLabel+" %d", &p.acknowledged); err != nil {
			p.lines = append(p.lines, lines.Text())
		}
		p.mu.Unlock()
	}
}

// mails returns how many mails Chronos has acknowledged to this service and its predecessors.
func (p *process) mails() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.acknowledged
}

func (p *process) printed() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.lines)
}

// await waits until a condition holds. It fails if the service ends first.
func (p *process) await(what string, holds func() bool) error {
	hangs := time.After(p.patience)
	for !holds() {
		select {
		case <-p.ended:
			return p.failure(fmt.Errorf("the service has ended (%v) before %s", p.err, what))
		case <-hangs:
			return p.failure(fmt.Errorf("the service hangs before %s", what))
		case <-time.After(sampleEvery):
		}
	}
	return nil
}

func (p *process) awaitMails(count int) error {
	return p.await(fmt.Sprint("mail ", count), func() bool { return p.mails() >= count })
}

// awaitLine waits until the service has printed a text, and returns the rest of that line.
func (p *process) awaitLine(text string) (rest string, err error) {
	err = p.await(fmt.Sprintf("the line %q", text), func() (found bool) {
		for _, line := range p.printed() {
			if _, rest, found = strings.Cut(line, text); found {
				break
			}
		}
		return found
	})
	return rest, err
}

// ask gives an order, and returns the answer. A service takes each order only once.
func (p *process) ask(order string) (string, error) {
	_, _ = fmt.Fprintln(p.orders, order) // if the service has ended, awaitLine says why
	return p.awaitLine("answer to " + order + ": ")
}

// expect gives an order whose answer must be a certain number.
func (p *process) expect(order string, want int) error {
	got, err := p.ask(order)
	if err == nil && got != fmt.Sprint(want) {
		return p.failure(fmt.Errorf("the order %q finds %s mails, want %d", order, got, want))
	}
	return err
}

// kill ends the service as kill -9 does.
func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
}

// stop lets the service close its scheduler and end.
func (p *process) stop() error {
	_ = p.orders.Close() // it may have ended
	select {
	case <-p.ended:
		return p.failure(p.err)
	case <-time.After(p.patience):
		return p.failure(errors.New("the service hangs in its stop"))
	}
}

// failure adds the service's last lines to an error. If the kernel has killed a process of the container, it returns
// errKilledForMemory instead, even if err is nil.
func (p *process) failure(err error) error {
	if p.group != "" {
		kills, countErr := memorygroup.Kills(p.group)
		if kills > 0 {
			return fmt.Errorf("%w after %d mails", errKilledForMemory, p.mails())
		}
		err = errors.Join(err, countErr)
	}
	if err == nil {
		return nil
	}
	lines := p.printed()
	return fmt.Errorf("%w; its last lines:\n%s", err, strings.Join(lines[max(0, len(lines)-40):], "\n"))
}
