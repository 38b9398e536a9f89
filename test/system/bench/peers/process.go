package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// process is a child, as its parent sees it.
type process struct {
	cmd      *exec.Cmd
	stdin    io.WriteCloser
	messages chan message // closed when it has ended
	began    time.Time
}

// launch starts this program once more, as a child process with a task. What that logs goes to
// stderr.
func launch(ctx context.Context, t task, stderr io.Writer) (*process, error) {
	text, err := json.Marshal(t)
	if err != nil {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(t.Dir, 0o700); err != nil {
		return nil, err
	}
	command := slices.Concat(t.under, []string{self})
	p := &process{cmd: exec.CommandContext(ctx, command[0], command[1:]...), messages: make(chan message, 1<<16)}
	p.cmd.Env = append(os.Environ(), taskEnv+"="+string(text))
	p.cmd.Stderr = stderr
	p.cmd.WaitDelay = 5 * time.Second
	if p.stdin, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.began = time.Now()
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go readMessages(out, p.messages)
	return p, nil
}

// readMessages decodes a child's output, one JSON message per line, and skips other lines. It closes
// the channel when the output ends.
func readMessages(out io.Reader, to chan<- message) {
	defer close(to)
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var m message
		if json.Unmarshal(lines.Bytes(), &m) == nil {
			to <- m
		}
	}
}

// await waits for the next message of a kind, and ignores others. It fails if the process ends
// before.
func (p *process) await(kind string, limit time.Duration) (message, error) {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for {
		select {
		case m, ok := <-p.messages:
			if !ok {
				return m, fmt.Errorf("the process ended before it said %q", kind)
			}
			if m.Kind == kind {
				return m, nil
			}
			if m.Outcome != nil && m.Outcome.Err != "" {
				return m, errors.New(m.Outcome.Err)
			}
		case <-timer.C:
			return message{}, fmt.Errorf("the process did not say %q within %v", kind, limit)
		}
	}
}

func (p *process) tell(order string) error {
	_, err := fmt.Fprintln(p.stdin, order)
	return err
}

// kill ends it at once, as kill -9 does.
func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	_ = p.cmd.Wait()
}

// end closes the pipe with the orders, so that the process ends, and returns its outcome.
func (p *process) end(limit time.Duration) (*outcome, error) {
	if err := p.stdin.Close(); err != nil && !errors.Is(err, os.ErrClosed) {
		return nil, err
	}
	m, err := p.await("outcome", limit)
	if err != nil {
		p.kill()
		return nil, err
	}
	if err := p.cmd.Wait(); err != nil {
		return nil, err
	}
	if m.Outcome.Err != "" {
		return m.Outcome, errors.New(m.Outcome.Err)
	}
	return m.Outcome, nil
}

// startStep begins a step.
func (c *child) startStep(step, dir string, args map[string]string) (*process, error) {
	t := c.task
	t.Step, t.Dir, t.Args = step, dir, args
	return launch(c.ctx, t, os.Stderr)
}

// runStep runs a named part of a measurement in a child process, and returns its outcome.
func (c *child) runStep(step, dir string, args map[string]string) (*outcome, error) {
	p, err := c.startStep(step, dir, args)
	if err != nil {
		return nil, err
	}
	o, err := p.end(2 * time.Hour)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", step, err)
	}
	return o, nil
}

// prepareOnce returns a directory of test data, which the named step creates in a child process. A
// ".done" file marks it as complete, so that later measurements reuse it. Parallel measurements each
// create their own.
func (c *child) prepareOnce(step, name string, args map[string]string) (string, error) {
	dir := filepath.Join(c.Prepared, name)
	if c.Settings.Parallel > 1 { // a private directory
		dir = c.path(name)
	}
	done := dir + ".done"
	if _, err := os.Stat(done); err == nil {
		return dir, nil
	}
	if err := os.RemoveAll(dir); err != nil { // left by an interrupted step
		return "", err
	}
	if _, err := c.runStep(step, dir, args); err != nil {
		return "", err
	}
	return dir, os.WriteFile(done, nil, 0o600)
}
