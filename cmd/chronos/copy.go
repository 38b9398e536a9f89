package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// leftOut are the parts of a directory that its state does not depend on. A copy of peers.json would
// ask for a recovery of the cluster.
var leftOut = map[string]bool{"chronos.lock": true, "reserve": true, "quarantine": true, "restore": true, "peers.json": true, "diverged": true}

const (
	copySpare  = 64 << 20  // bytes that opening a copy writes at most
	copyNotice = 256 << 20 // a larger copy takes seconds, and is announced
)

// openCopy returns the API of a directory whose program is not running. The engines write when they
// open a directory, so openCopy opens a copy, which close removes. Its scheduler has no handlers and
// never runs, so it starts nothing, sends nothing and listens on no port.
func (c *command) openCopy(ctx context.Context) (_ *api, err error) {
	dir, err := filepath.EvalSymlinks(c.dir)
	if err != nil {
		return nil, fmt.Errorf("cannot open --dir: %w", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "raft.db")); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%q is not the directory of a scheduler (Options.Dir): it has no raft.db", c.dir)
	}
	removeAbandoned(dir)
	temporary, remove, err := newTemporary()
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			remove()
		}
	}()
	if err := c.copyDirectory(ctx, dir, temporary); err != nil {
		return nil, err
	}
	s, err := openDetached(temporary)
	if err != nil {
		return nil, fmt.Errorf("cannot read %q: %w", c.dir, err)
	}
	h, err := chronoshttp.New(chronoshttp.Config{
		Scheduler: s, NoDashboard: true, AllowBackup: true, Logger: slog.New(slog.DiscardHandler),
		Authorize: func(*http.Request, chronoshttp.Access) (string, error) { return "", nil },
	})
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return &api{client: &http.Client{Transport: inProcess{h}}, base: "http://copy/api/v1", stopped: true, close: func() {
		_ = s.Close() // of a copy nothing can be lost
		remove()
	}}, ctx.Err()
}

// openDetached opens the copy of a directory. It takes the node out of its cluster first.
func openDetached(dir string) (*chronos.Scheduler, error) {
	node, err := raftfsm.Detach(dir)
	if err != nil {
		return nil, err
	}
	return chronos.New(chronos.Options{Dir: dir, Node: node, LockTimeout: -1, Logger: slog.New(slog.DiscardHandler)})
}

// copyDirectory copies the directory of a scheduler. No program can open it meanwhile.
func (c *command) copyDirectory(ctx context.Context, from, to string) error {
	release, err := disk.HoldDir(from)
	if errors.Is(err, disk.ErrLocked) {
		return fmt.Errorf("%w. A running program answers for itself: give the --server of its HTTP API instead of --dir, or stop it", err)
	}
	if err != nil {
		return err
	}
	defer release()
	size, err := sizeOf(from)
	if err != nil {
		return err
	}
	guard, err := store.NewGuard(to, store.GuardOptions{Reserve: -1})
	if err != nil {
		return err
	}
	if free, total := guard.Space(); total > 0 && free < uint64(size+copySpare) {
		return fmt.Errorf("--dir reads a copy, which needs %d MiB, and %q has %d MiB free; name another place in the environment variable TMPDIR",
			(size+copySpare)>>20, os.TempDir(), free>>20)
	}
	if size > copyNotice {
		c.warn("copying %d MiB to %s", size>>20, to)
	}
	return eachFile(from, func(path string, info fs.FileInfo) error {
		if info.IsDir() {
			return os.Mkdir(filepath.Join(to, path), 0o700)
		}
		return copyFile(ctx, filepath.Join(from, path), filepath.Join(to, path))
	})
}

// eachFile calls do for each file and directory below dir that a copy needs, with its path from
// there. It follows links, because a part of the directory may be on another disk.
func eachFile(dir string, do func(path string, info fs.FileInfo) error) error {
	var walk func(path string) error
	walk = func(path string) error {
		entries, err := os.ReadDir(filepath.Join(dir, path))
		if err != nil {
			return err
		}
		for _, e := range entries {
			at := filepath.Join(path, e.Name())
			if leftOut[at] {
				continue
			}
			info, err := os.Stat(filepath.Join(dir, at))
			if err != nil {
				return err
			}
			if !info.IsDir() && !info.Mode().IsRegular() {
				continue
			}
			if err := do(at, info); err != nil {
				return err
			}
			if info.IsDir() {
				if err := walk(at); err != nil {
					return err
				}
			}
		}
		return nil
	}
	return walk("")
}

func sizeOf(dir string) (size int64, err error) {
	err = eachFile(dir, func(_ string, info fs.FileInfo) error {
		if !info.IsDir() {
			size += info.Size()
		}
		return nil
	})
	return size, err
}

// copyFile copies a file. Long runs of zeros take no space in the copy: the engines allocate their
// files in advance.
func copyFile(ctx context.Context, from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	block, zeros := make([]byte, 256<<10), make([]byte, 256<<10)
	var size int64
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		n, err := io.ReadFull(in, block)
		if n > 0 && !bytes.Equal(block[:n], zeros[:n]) {
			if _, err := out.WriteAt(block[:n], size); err != nil {
				return err
			}
		}
		size += int64(n)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return out.Truncate(size)
		}
		if err != nil {
			return err
		}
	}
}

// inProcess sends requests to a handler of this process, without a connection.
type inProcess struct{ handler http.Handler }

// RoundTrip answers a request. The body of the answer can be read while the handler still writes it.
func (t inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	body, to := io.Pipe()
	w := &answer{header: http.Header{}, body: to, begun: make(chan struct{})}
	go func() {
		defer func() {
			if p := recover(); p != nil { // http.ErrAbortHandler
				_ = to.CloseWithError(io.ErrUnexpectedEOF)
				w.WriteHeader(http.StatusInternalServerError)
			}
		}()
		t.handler.ServeHTTP(w, r)
		w.WriteHeader(http.StatusOK)
		_ = to.Close()
	}()
	<-w.begun
	return &http.Response{
		Status: http.StatusText(w.status), StatusCode: w.status, Header: w.header.Clone(), Body: body, Request: r,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, ContentLength: -1,
	}, nil
}

// answer is the http.ResponseWriter of inProcess.
type answer struct {
	header http.Header
	status int
	body   *io.PipeWriter
	begun  chan struct{} // closed when the status is known
}

func (w *answer) Header() http.Header { return w.header }

func (w *answer) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
		close(w.begun)
	}
}

func (w *answer) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.body.Write(b)
}

// Flush is there for streams of events.
func (w *answer) Flush() { w.WriteHeader(http.StatusOK) }
