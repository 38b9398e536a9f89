package operation

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// unpack writes the files of a compressed directory in testdata.
func unpack(t *testing.T, name, dir string) {
	t.Helper()
	f, err := os.Open(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(z); ; {
		head, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		path := filepath.Join(dir, head.Name)
		switch {
		case err != nil:
		case head.Typeflag == tar.TypeDir:
			err = os.MkdirAll(path, 0o700)
		default:
			var content []byte
			if content, err = io.ReadAll(files); err == nil {
				err = os.WriteFile(path, content, 0o600)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestOpensAfterLongQueueName: testdata/long-queue.tar.gz is a directory that the program which wrote it
// could not open any more. Its log has a fire of the job "long", whose node labels were too much for the
// name of a queue. It opens, with nothing lost, also after starts that ended in a crash.
func TestOpensAfterLongQueueName(t *testing.T) {
	t.Parallel()
	for _, crashed := range []int{0, 2} {
		t.Run(fmt.Sprint(crashed, " crashes"), func(t *testing.T) {
			dir := t.TempDir()
			unpack(t, "long-queue.tar.gz", dir)
			if err := os.WriteFile(filepath.Join(dir, "starts"), fmt.Appendln(nil, crashed), 0o600); err != nil {
				t.Fatal(err)
			}
			labels := map[string]string{}
			for i := range 16 {
				labels[fmt.Sprintf("label-%02d", i)] = strings.Repeat("v", 256)
			}
			written := time.Date(2026, 12, 18, 18, 0, 0, 0, time.UTC)
			rig.InMemoryWith(t, chronos.Options{Dir: dir, Node: "solo"}, func(*chronos.Options) { time.Sleep(time.Until(written)) }, func(r *rig.Node) {
				r.MustHandleAs("work", rig.Succeed)
				r.Start()
				time.Sleep(3 * time.Second)
				if st := r.Status(); st.Err != nil || len(st.Waiting) != 1 || len(st.Waiting[0].Labels) != 16 || !st.Waiting[0].Nobody {
					r.T.Fatalf("%+v", st)
				}
				if calls := r.Calls(); len(calls) < 3 || calls[0].Job != "plain" {
					r.T.Fatalf("%v", calls)
				}
				r.Opts.Labels = labels
				r.StopFor(time.Second)
				r.MustHandleAs("work", rig.Succeed)
				before := len(r.Calls())
				r.Start()
				time.Sleep(2 * time.Second)
				ran := 0
				for _, x := range r.Calls()[before:] {
					if x.Job == "long" {
						ran++
					}
				}
				if ran < 2 {
					r.T.Errorf("the job with the labels ran %d times", ran)
				}
			})
		})
	}
}
