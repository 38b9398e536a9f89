//go:build campaign

package campaign

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"
)

// process is a child, as the test sees it. It says JSON values on its output, and ends with its input.
type process struct {
	t       *testing.T
	cmd     *exec.Cmd
	orders  io.Writer
	answers *json.Decoder
}

func startProcess(t *testing.T, task task, log io.Writer) *process {
	text, err := json.Marshal(task)
	must(t, err)
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), taskEnv+"="+string(text), "GOGC=400") // a child lives only for seconds, so collections are much of its work
	cmd.Stderr = log
	orders, err := cmd.StdinPipe()
	must(t, err)
	answers, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	return &process{t: t, cmd: cmd, orders: orders, answers: json.NewDecoder(answers)}
}

func (p *process) awaitReady() {
	if err := p.read(new(string)); err != nil {
		p.t.Fatalf("a process has ended, or was killed because it did not answer: %v", err)
	}
}

// carryOut gives a node an order, and waits for the outcome. Only one goroutine at a time may call it.
func (p *process) carryOut(o order) (out outcome, err error) {
	if err = json.NewEncoder(p.orders).Encode(o); err == nil {
		err = p.read(&out)
	}
	if err == nil && out.Error != "" {
		err = errors.New(out.Error)
	}
	return out, err
}

// read reads the next value that the process says.
func (p *process) read(value any) error {
	giveUp := time.AfterFunc(patience, p.signal)
	err := p.answers.Decode(value)
	if !giveUp.Stop() {
		p.t.Errorf("a process was killed because it did not answer for %v", patience)
	}
	return err
}

// signal sends SIGKILL.
func (p *process) signal() { _ = p.cmd.Process.Kill() }

func (p *process) kill() {
	p.signal()
	_ = p.cmd.Wait()
	if p.cmd.ProcessState.Exited() {
		p.t.Fatalf("a process has ended by itself: %s", p.cmd.ProcessState)
	}
}
