package main

import (
	"bufio"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testport"
)

// A laptop runs the processes of the second part.
type laptop struct {
	t      *testing.T
	dir    string
	secret string
	log    chan string // of all processes
}

func (l *laptop) start(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(l.t.Context(), filepath.Join(l.dir, program), args...)
	cmd.Dir, cmd.Env = l.dir, append(os.Environ(), "CHRONOS_PASSWORD=secret", "CHRONOS_SECRET="+l.secret)
	log, err := cmd.StderrPipe()
	must(l.t, err)
	must(l.t, cmd.Start())
	l.t.Cleanup(func() { cmd.Wait() })
	go func() {
		for lines := bufio.NewScanner(log); lines.Scan(); {
			select {
			case l.log <- lines.Text():
			case <-l.t.Context().Done():
			}
		}
	}()
	return cmd
}

// signUp posts until a request is accepted, and waits for the mail.
func (l *laptop) signUp(addr, user string) {
	l.t.Helper()
	patience, want := time.After(2*time.Minute), "sending to="+user+" text=Welcome"
	for again := time.Tick(100 * time.Millisecond); ; {
		select {
		case <-again:
			if resp, err := http.Post("http://"+addr+"/signup/"+user, "", nil); err == nil {
				resp.Body.Close()
				if resp.StatusCode == http.StatusOK {
					again = nil
				}
			}
		case line := <-l.log:
			if l.t.Log(line); strings.Contains(line, want) {
				return
			}
		case <-patience:
			l.t.Fatalf("no process has logged %q", want)
		}
	}
}

func TestMailIsSentAfterAReplicaIsKilled(t *testing.T) {
	key := make([]byte, 32)
	rand.Read(key)
	l := &laptop{t: t, dir: t.TempDir(), secret: base64.StdEncoding.EncodeToString(key), log: make(chan string, 1000)}
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", l.dir, "./...").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	addrs := make([]string, 7)
	for i := range addrs {
		addrs[i] = testport.Addr(t)
	}
	peers, apis, web := addrs[:3], addrs[3:6], addrs[6]
	var replicas []*exec.Cmd
	for i := range 3 {
		replicas = append(replicas, l.start("tutorial", "-node", fmt.Sprint("n", i+1), "-listen", peers[i], "-http", apis[i], "-peers", strings.Join(peers, ",")))
	}
	l.start("web", "-http", web, "-replicas", strings.Join(apis, ","))

	l.signUp(web, "ada")
	must(t, replicas[0].Process.Kill())
	l.signUp(web, "eve")
}
