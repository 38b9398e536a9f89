package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/pprof"
	"sync"
)

// taskEnv tells a process that it is a child, and what it has to do.
const taskEnv = "CHRONOS_BENCH_TASK"

// task is one measurement, or a step of one.
type task struct {
	Case, Engine string
	Step         string // empty: the measurement itself
	Args         map[string]string
	Dir          string // its own, empty
	Prepared     string // of all: data that several measurements use
	Settings     settings

	under []string // the command that starts its process; steps inherit its effect, so it is not passed on
}

// message is what a child says, one JSON line each.
type message struct {
	Kind    string
	Values  map[string]int64 `json:",omitempty"`
	Text    string           `json:",omitempty"`
	Outcome *outcome         `json:",omitempty"`
}

// child is a process that measures.
type child struct {
	task
	outcome
	ctx      context.Context
	orders   *bufio.Scanner // its standard input
	measured <-chan error   // says that the measured seconds are over

	mu  sync.Mutex // lines stay whole
	out *os.File
}

// childMain is the main function of a child process. The benchmark starts one for each measurement,
// so that measurements share no heap. It runs the measurement or step that taskJSON names, and sends
// the outcome to the parent process, including any error of the measurement.
func childMain(ctx context.Context, taskJSON string) error {
	c := &child{ctx: ctx, orders: bufio.NewScanner(os.Stdin), out: os.Stdout}
	if err := json.Unmarshal([]byte(taskJSON), &c.task); err != nil {
		return err
	}
	c.outcome.Case, c.outcome.Engine = c.task.Case, c.task.Engine
	measurement, err := c.findMeasurement()
	if err != nil {
		return err
	}
	stopProfile, err := c.startCPUProfile()
	if err != nil {
		return err
	}
	// Record how busy the machine is, because other processes distort the figures.
	c.Load = loadAverage()
	coresUsedByOthers := watchOthers()
	err = measurement(c)
	c.Others = coresUsedByOthers()
	stopProfile()
	if err != nil {
		c.Err = err.Error()
	}
	return c.sendToParent(message{Kind: "outcome", Outcome: &c.outcome})
}

// steps lists the parts of measurements that run in a process of their own.
func steps() map[string]func(*child) error {
	return map[string]func(*child) error{
		"fill": fillWithJobs, "rest": measureAtRest, "leave": leaveDueJob, "first": awaitFirstFire, "node": node, "past": fillWithHistory,
		"month": fillWithMonth, "backup": backUpMonth,
	}
}

// findMeasurement returns the function that does the child's task.
func (c *child) findMeasurement() (func(*child) error, error) {
	if c.Step != "" {
		if run := steps()[c.Step]; run != nil {
			return run, nil
		}
		return nil, fmt.Errorf("no step %q", c.Step)
	}
	for _, b := range benches() {
		for _, e := range b.engines {
			if b.name == c.task.Case && e.name == c.task.Engine {
				return e.run, nil
			}
		}
	}
	return nil, fmt.Errorf("no measurement of %s by %s", c.task.Case, c.task.Engine)
}

// startCPUProfile writes a CPU profile until stop is called, if -cpuprofile is set.
func (c *child) startCPUProfile() (stop func(), err error) {
	if c.Settings.CPUProfile == "" {
		return func() {}, nil
	}
	name := fmt.Sprintf("%s.%s.%d.prof", c.task.Case, c.task.Engine, os.Getpid())
	if c.Step != "" {
		name = c.Step + "." + name
	}
	f, err := os.Create(filepath.Join(c.Settings.CPUProfile, name))
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, err
	}
	return func() {
		pprof.StopCPUProfile()
		f.Close()
	}, nil
}

// sendToParent sends a message to the parent. The pipe keeps it when this process is killed.
func (c *child) sendToParent(m message) error {
	line, err := json.Marshal(m)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err = c.out.Write(append(line, '\n'))
	return err
}

// nextOrder waits for a line from the parent, false when there will be none.
func (c *child) nextOrder() (string, bool) {
	if !c.orders.Scan() {
		return "", false
	}
	return c.orders.Text(), true
}

// path is a place for data of this measurement.
func (c *child) path(name string) string { return filepath.Join(c.Dir, name) }

// logger shows what goes wrong.
func logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
}
