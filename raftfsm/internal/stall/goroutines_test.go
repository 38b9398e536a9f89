package stall

import (
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestIsWriter(t *testing.T) {
	const get, compact = badger + "v4.(*levelsController).get", badger + "v4.(*levelsController).runCompactor"
	for _, c := range []struct {
		stack []string
		want  bool
	}{
		{[]string{"syscall.Syscall", compact, "runtime.goexit"}, true},
		{[]string{get, module + "raftfsm.(*fsm).applySome", "raft.(*Raft).runFSM", "runtime.goexit"}, true},
		{[]string{get, module + "store.(*Store).View", "net/http.(*conn).serve", "runtime.goexit"}, false},
		{[]string{"runtime.memmove", get, get}, false}, // of a reader, and cut off
		{[]string{"runtime.goexit"}, false},
	} {
		if isWriter(c.stack) != c.want {
			t.Errorf("%v: want %v", c.stack, c.want)
		}
	}
}

// A function that is renamed must be renamed here, too.
func TestWritersExist(t *testing.T) {
	for _, prefix := range writers {
		name := strings.TrimPrefix(prefix, module)
		dir, symbol, _ := strings.Cut(name, ".")
		symbol = strings.Trim(strings.NewReplacer("(*", "", ")", "").Replace(symbol), ".")
		if out, err := exec.CommandContext(t.Context(), "go", slices.DeleteFunc([]string{"doc", "-u", "../../../" + dir, symbol}, func(s string) bool { return s == "" })...).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", prefix, err, out)
		}
	}
}

//go:noinline
func computes(done *atomic.Bool) {
	for !done.Load() {
		runtime.Gosched()
	}
}

//go:noinline
func waitsForChannel(done <-chan struct{}) { <-done }

//go:noinline
func waitsInSystem(f *os.File) { _, _ = f.Read(make([]byte, 1)) }

func TestUnparkedStacks(t *testing.T) {
	in, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	in.Fd() // makes reads block in the system call, as those of a disk do
	var computed atomic.Bool
	done := make(chan struct{})
	var all sync.WaitGroup
	all.Go(func() { computes(&computed) })
	all.Go(func() { waitsForChannel(done) })
	all.Go(func() { waitsInSystem(in) })
	has := func(stacks [][]string, function string) bool {
		return slices.ContainsFunc(stacks, func(s []string) bool { return slices.Contains(s, module+"raftfsm/internal/stall."+function) })
	}
	inARow := 0
	for range 10_000 { // until all have begun
		stacks := unparkedStacks()
		if inARow++; !has(stacks, "computes") || !has(stacks, "waitsInSystem") || has(stacks, "waitsForChannel") {
			inARow = 0
		} else if inARow == 100 {
			break
		}
		runtime.Gosched()
	}
	if inARow < 100 {
		t.Errorf("unparked: %v", unparkedStacks())
	}
	computed.Store(true)
	close(done)
	out.Close()
	all.Wait()
}
