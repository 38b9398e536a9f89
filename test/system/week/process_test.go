//go:build week

package week

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// process is a program that has been started.
type process struct {
	*exec.Cmd
	ended chan struct{}
}

// launch starts a program, and appends what it prints to the log with that name. It ends with the test at the latest.
func (w *week) launch(log string, env []string, program string, args ...string) *process {
	w.Helper()
	out, err := os.OpenFile(filepath.Join(w.dir, log+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	w.must(err)
	defer out.Close()
	p := &process{exec.Command(program, args...), make(chan struct{})}
	p.Env, p.Stdout, p.Stderr = append(os.Environ(), env...), out, out
	p.SysProcAttr = endsWithTest()
	w.must(p.Start())
	go func() {
		p.Wait()
		close(p.ended)
	}()
	w.Cleanup(p.kill)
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

func (p *process) kill() {
	p.Process.Kill()
	<-p.ended
}

// stop ends a process as a deployment does. On a busy machine, the shop may report that its time has run out.
func (w *week) stop(name string, p *process) {
	w.Helper()
	p.Process.Signal(syscall.SIGTERM)
	w.await(name+" has stopped", p.hasEnded)
	switch p.ProcessState.ExitCode() {
	case 0:
	case 1:
		w.say("%s has stopped with an error", name)
	default:
		w.Errorf("%s has stopped with %v", name, p.ProcessState)
	}
}

var prober = &http.Client{Timeout: 5 * time.Second}

// answers reports whether a GET has the status 200.
func answers(url string) bool {
	resp, err := prober.Get(url)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}
