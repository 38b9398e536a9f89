package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/chronos-go/chronos"
)

// kind says what a message is about.
type kind string

const (
	msgListening      kind = "listens" // at Addr
	msgRunning        kind = "runs"    // it has joined, and takes work
	msgLeadership     kind = "leading" // or not any more
	msgHandlerStarted kind = "starts"  // the handler was called
	msgLedger         kind = "tells"   // the ledger
	msgRunEnded       kind = "rests"   // Run has ended
	msgExited         kind = "ended"   // made by the parent, not sent by the node
)

// message is what a node tells its parent: a line of JSON on its standard output.
type message struct {
	Kind   kind
	Addr   string  `json:",omitempty"`
	Leads  bool    `json:",omitempty"`
	Start  *start  `json:",omitempty"`
	Ledger *ledger `json:",omitempty"`

	node string // who says it
	err  error  // how it ended
}

// start is one call of the handler.
type start struct {
	Job     string
	Due, At time.Time
	Attempt int

	node string
}

// order is what the parent tells a node: first its peers, then what to do.
type order struct {
	Peers []chronos.Peer `json:",omitempty"`
	Do    string         `json:",omitempty"`
	To    time.Time
}

const (
	doSendLedger = "tell" // the ledger up to To
	doStopRun    = "rest" // end Run
	doExit       = "stop" // close the scheduler, and exit
)

// logFile is where the library logs to. It says so much while a node is away
// that nobody would see the rest.
const logFile = "log.txt"

// process is a node as its parent has it.
type process struct {
	name   string
	home   string
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	orders *json.Encoder
}

// launch starts this program again, as a node whose messages go to inbox. The caller must read inbox
// until the last one, msgExited.
func launch(ctx context.Context, home string, inbox chan<- message) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self) // kills it when ctx ends
	cmd.Env = append(os.Environ(), nodeEnv+"="+home)
	log, err := os.OpenFile(filepath.Join(home, logFile), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the child has its own
	cmd.Stderr = log
	stdin, err := cmd.StdinPipe() // the node ends when this is closed, whoever closes it
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{name: filepath.Base(home), home: home, cmd: cmd, stdin: stdin, orders: json.NewEncoder(stdin)}
	go p.listen(stdout, inbox)
	return p, nil
}

// listen forwards the node's messages to inbox, and adds msgExited when its process has exited.
func (p *process) listen(stdout io.Reader, inbox chan<- message) {
	lines := json.NewDecoder(stdout)
	for {
		var m message
		err := lines.Decode(&m)
		if err != nil {
			if !errors.Is(err, io.EOF) {
				_, _ = io.Copy(io.Discard, stdout) // half a message: it was killed
			}
			break
		}
		m.node = p.name
		inbox <- m
	}
	inbox <- message{Kind: msgExited, node: p.name, err: p.cmd.Wait()}
}

// lastLog is the end of what the node logged.
func (p *process) lastLog() string {
	const most = 2_000
	text, err := os.ReadFile(filepath.Join(p.home, logFile))
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-most):])
}

func (p *process) order(o order) error {
	if err := p.orders.Encode(o); err != nil {
		return fmt.Errorf("node %s takes no orders: %w", p.name, err)
	}
	return nil
}

// kill is SIGKILL, or what comes closest to it elsewhere.
func (p *process) kill() error { return p.cmd.Process.Kill() }
