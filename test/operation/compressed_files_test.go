package operation

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// inCompressedEntries reports whether a frame of Zstandard in a file has a text, also in a page that Bolt has freed.
func inCompressedEntries(file []byte, text string) bool {
	magic := []byte{0x28, 0xb5, 0x2f, 0xfd}
	decoder, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // only an invalid option is an error
	defer decoder.Close()
	for at := bytes.Index(file, magic); at >= 0; at = bytes.Index(file, magic) {
		_ = decoder.Reset(io.NopCloser(bytes.NewReader(file[at:])))
		content, _ := io.ReadAll(decoder) // it ends with an error at the bytes after the frame
		if bytes.Contains(content, []byte(text)) {
			return true
		}
		file = file[at+1:]
	}
	return false
}

// inCompressedBlocks reports whether the blocks of Snappy with which a table begins have a text.
func inCompressedBlocks(file []byte, text string) bool {
	for {
		length := snappyBlockLength(file)
		content, err := snappy.Decode(nil, file[:length])
		if err != nil || len(content) == 0 {
			return false
		}
		if bytes.Contains(content, []byte(text)) {
			return true
		}
		file = file[length:]
	}
}

// snappyBlockLength returns how many bytes the first block has. A block states only the size of its content, so this adds
// up its literals and copies.
func snappyBlockLength(b []byte) int {
	left, at := binary.Uvarint(b)
	if at <= 0 || left > 1<<22 {
		return 0
	}
	for left := int(left); left > 0 && at+4 < len(b); {
		tag := int(b[at])
		size, stored := tag>>2+1, [...]int{1, 2, 3, 5}[tag&3]
		switch {
		case tag&3 == 1:
			size = tag>>2&7 + 4
		case tag&3 == 0 && size > 60:
			more := size - 60
			size = int(binary.LittleEndian.Uint32(b[at+1:])&(1<<(8*more)-1)) + 1
			stored += more + size
		case tag&3 == 0:
			stored += size
		}
		left -= size
		at += stored
	}
	return min(at, len(b))
}

// Unlike "make compressed", this has the real size from which Chronos compresses.
func TestLargeStateIsErasedAndRepaired(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	if store.Narrow {
		t.Skip("nothing is compressed on 32 bits")
	}
	t.Parallel()
	var log rig.SafeBuffer
	rig.OnDisk(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{Parallel: 100})
		r.Start()
		const items = 100_000
		for batch := range items / 1000 {
			requests := make([]chronos.TriggerRequest, 1000)
			for i := range requests {
				requests[i] = chronos.TriggerRequest{Key: fmt.Sprint(batch, "/", i), Group: fmt.Sprint(i)}
			}
			_, err := r.TriggerAll(r.Ctx, "job", requests)
			r.Must(err)
			time.Sleep(time.Second)
		}
		// Only a block's content has the whole of such a repetition.
		secret := strings.Repeat(ada, 10)
		_, err := r.TriggerAll(r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{{Group: "ada", Note: secret, At: time.Now().Add(1000 * time.Hour)}}, 50))
		r.Must(err)
		rig.AdjustRaft(r.T, func(c *raftfsm.Config) { c.SnapshotThreshold, c.SnapshotInterval = 1, time.Hour })
		r.StopFor(time.Second) // Badger writes a table
		wantOnlyCompressed(r.T, r.Opts.Dir, secret)
		time.Sleep(2 * time.Hour)
		rig.WantSame(r.T, "at first", filesWith(r.T, r.Opts.Dir, secret), allFiles)
		mustErase(r.T, r.Ctx, r.Scheduler, "ada", 50)
		time.Sleep(24 * time.Hour)
		rig.WantSame(r.T, "a day later", filesWith(r.T, r.Opts.Dir, ada), nil)

		r.MustPut(chronos.Job{ID: "after-the-snapshots", Payload: make([]byte, 5_000)})
		r.Stop()
		for _, pattern := range []string{"state/*/*.sst", "snapshots/*/state.bin"} {
			flipBitInLast(r.T, filepath.Join(r.Opts.Dir, pattern))
		}
		r.Open()
		r.MustGet("after-the-snapshots")
		if n := r.CountRecords("job"); n != items || !strings.Contains(log.String(), "repairing the directory") {
			r.T.Errorf("%d records after the damage; the log has:\n%s", n, log.String())
		}
	})
}

// wantOnlyCompressed checks that no file has a text as it is.
func wantOnlyCompressed(t *testing.T, dir, text string) {
	t.Helper()
	tables, _ := filepath.Glob(filepath.Join(dir, "state", "*", "*.sst"))
	for _, path := range append(tables, filepath.Join(dir, "raft.db")) {
		if content, err := os.ReadFile(path); err != nil || bytes.Contains(content, []byte(text)) {
			t.Errorf("%s is not compressed (%v)", path, err)
		}
	}
}

func flipBitInLast(t *testing.T, pattern string) {
	t.Helper()
	paths, _ := filepath.Glob(pattern)
	path := paths[len(paths)-1]
	content, err := os.ReadFile(path)
	must(t, err)
	content[len(content)/2] ^= 1
	must(t, os.WriteFile(path, content, 0o600))
}
