package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"os/exec"
	"strings"

	"github.com/chronos-go/chronos/chronosclient"
)

// A call is one thing that users do, in each interface that offers it. In http and command, env.expand replaces the
// words in braces.
type call struct {
	name string
	// grows says that its input or its result grows with the size, or that it has to read a part of the state that does.
	grows bool
	// prepare and check run before and after each repetition, and are not timed.
	prepare, check action

	inGo, client action
	http         string         // the method and the path. "ALL" is a GET that follows the cursors
	body         func(*env) any // of that request
	command      string         // the arguments
}

type action func(*env) error

// env is what a call works with.
type env struct {
	*service
	ctx    context.Context
	c      *chronosclient.Client
	server string
	binary string // of the command

	size, many int    // of the state; of a bulk call's input
	stopped    string // a directory with the same state, which no scheduler uses
	scratch    string // a directory for files
	name       string // new for each repetition
	id         string // of the execution that prepare has chosen
}

func (e *env) expand(text string) string {
	return strings.NewReplacer("{name}", e.name, "{id}", e.id, "{stopped}", e.stopped, "{scratch}", e.scratch, "{many}", fmt.Sprint(e.many)).Replace(text)
}

// A way is a call in one interface.
type way struct {
	name string
	do   action
}

func (c call) ways(hasCommand bool) (all []way) {
	add := func(offered bool, name string, do action) {
		if offered {
			all = append(all, way{name, do})
		}
	}
	add(c.inGo != nil, "Go", c.inGo)
	add(c.client != nil, "client", c.client)
	add(c.http != "", "HTTP", c.overHTTP)
	add(c.command != "" && hasCommand, "command", c.byCommand)
	return all
}

func (c call) overHTTP(e *env) error {
	method, path, _ := strings.Cut(e.expand(c.http), " ")
	if method != "ALL" {
		var body any
		if c.body != nil {
			body = c.body(e)
		}
		return errOf(e.request(method, path, body))
	}
	for cursor := ""; ; {
		answer, err := e.request(http.MethodGet, path+cursor, nil)
		if err != nil {
			return err
		}
		var page struct {
			Next string `json:"next_cursor"`
		}
		if err := json.Unmarshal(answer, &page); err != nil || page.Next == "" {
			return err
		}
		cursor = "&cursor=" + url.QueryEscape(page.Next)
	}
}

// request returns the body of a successful answer.
func (e *env) request(method, path string, body any) (answer []byte, err error) {
	var encoded []byte
	if body != nil {
		if encoded, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(e.ctx, method, e.server+"/api/v1"+path, bytes.NewReader(encoded))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	answer, err = io.ReadAll(res.Body)
	if err == nil && res.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s", res.Status, answer)
	}
	return answer, err
}

func (c call) byCommand(e *env) error {
	args := strings.Fields(c.command)
	for i := range args {
		args[i] = e.expand(args[i])
	}
	cmd := exec.CommandContext(e.ctx, e.binary, args...) //nolint:gosec // the user names the command
	cmd.Env = append(cmd.Environ(), "CHRONOS_SERVER="+e.server)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %.500s", err, out)
	}
	return nil
}

// object is a body in JSON.
type object = map[string]any

func errOf[T any](_ T, err error) error { return err }

// length reads a list to its end.
func length[T any](list iter.Seq2[T, error]) (n int, _ error) {
	for _, err := range list {
		if err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// exactly returns a check of a call's count, so that a call that does too little is not taken for a fast one.
func exactly(want int) func(int, error) error {
	return func(n int, err error) error {
		if err == nil && n != want {
			return fmt.Errorf("got %d instead of %d", n, want)
		}
		return err
	}
}
