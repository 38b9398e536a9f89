package sim

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testhook"
)

// proc is a process: one opening of one node's directory.
type proc struct {
	w             *world
	name          string
	startNumber   int // 1 for the node's first start
	dir           string
	labels        map[string]string
	opened        int64        // when New had returned
	stopped       atomic.Int64 // when it was told to stop, 0: not yet
	died          atomic.Int64 // when it was stopped or killed
	disk          *disk
	disconnected  atomic.Bool   // it has no network any more
	droppedEvents atomic.Bool   // it has lost events
	dead          chan struct{} // closed when it was killed
	once          sync.Once

	up        bool               // the world's lock: New has returned, Run runs
	scheduler *chronos.Scheduler // nil until New has returned
	stop      context.CancelFunc // ends Run
	runResult chan error

	waiters  *chronos.TypedJob[string]
	children atomic.Pointer[chronos.TypedJob[string]] // after a restore, its handler may run before it is set
}

func (p *proc) String() string { return fmt.Sprintf("%s#%d", p.name, p.startNumber) }

func (p *proc) killed() bool {
	select {
	case <-p.dead:
		return true
	default:
		return false
	}
}

func (p *proc) die() {
	p.once.Do(func() {
		p.died.Store(now())
		close(p.dead)
	})
}

// open creates the scheduler of the process, registers its handlers, and runs it in the background.
func (p *proc) open() error {
	w := p.w
	const unlimited = -1 // the checker needs the whole history
	options := chronos.Options{
		Dir: p.dir, Node: p.name, Retention: chronos.Retention{Age: unlimited, Count: unlimited}, Logger: w.logger(p),
		Labels: p.labels, Concurrency: w.profile.Room, DrainTimeout: w.profile.Drain, StuckAfter: w.profile.Stuck,
	}
	if w.clustered {
		options.Cluster = w.membership(p)
	}
	testhook.Of(&options).Raft = w.configureRaft
	s, err := chronos.New(options)
	if err != nil {
		return err
	}
	p.scheduler, p.opened = s, now()
	p.listen()
	handlers := []string{"work"}
	if w.hasRareHandler(p.name) {
		handlers = append(handlers, "rare")
	}
	for _, h := range handlers {
		if err := s.Handle(h, p.handler); err != nil {
			return err
		}
	}
	if err := s.Handle("item", p.handleItem); err != nil {
		return err
	}
	if !w.awaitsRestore {
		p.defineWorkflows()
		p.defineBatchJobs()
	}
	ctx, cancel := context.WithCancel(context.Background())
	p.stop, p.runResult = cancel, make(chan error, 1)
	go func() { p.runResult <- s.Run(ctx) }()
	return nil
}

// close stops the scheduler of the process, as a program does that ends normally.
func (p *proc) close() error {
	if p.scheduler == nil {
		return nil
	}
	p.stopped.Store(now())
	p.stop()
	runErr := <-p.runResult
	err := p.scheduler.Close()
	for errors.Is(err, chronos.ErrDiskFull) { // it keeps its directory until there is room
		time.Sleep(p.w.profile.Heartbeat)
		err = p.scheduler.Close()
	}
	return cmp.Or(err, runErr)
}

// disk is what a process's directory lies on.
type disk struct {
	mu    sync.Mutex
	write func() error // before each write to the log
	free  uint64
}

const ampleSpace = 1 << 40

// noReserveFile, as GuardOptions.Reserve, sets no space aside for a full disk.
const noReserveFile = -1

// beforeWrite runs the injected fault, if there is one, before a write to the Raft log.
func (d *disk) beforeWrite() error {
	d.mu.Lock()
	f := d.write
	d.mu.Unlock()
	if f == nil {
		return nil
	}
	return f()
}

func (d *disk) freeSpace(string) (free, total uint64, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.free, ampleSpace, nil
}

func (d *disk) setSpaceAndWriteHook(free uint64, write func() error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.free, d.write = free, write
}

func (w *world) newDir(name string) string {
	w.dirCount++
	return filepath.Join(w.dir, fmt.Sprintf("%s-%d", name, w.dirCount))
}

// copyTree copies a directory. Blocks of zeros become holes in the files, because Badger's files
// are mostly zeros.
func copyTree(from, to string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, rel), 0o700)
		}
		return copyFile(path, filepath.Join(to, rel))
	})
}

var zeroBlock [64 << 10]byte

// copyFile copies a file. It skips blocks of zeros, which become holes in a sparse file.
func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	block, offset := make([]byte, len(zeroBlock)), int64(0)
	for {
		n, err := io.ReadFull(in, block)
		if n > 0 && !bytes.Equal(block[:n], zeroBlock[:n]) {
			if _, err := out.WriteAt(block[:n], offset); err != nil {
				return err
			}
		}
		offset += int64(n)
		if err != nil {
			break
		}
	}
	return out.Truncate(offset)
}
