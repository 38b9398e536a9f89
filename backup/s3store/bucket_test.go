package s3store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
)

// bucket is a mock of an empty bucket with a policy. It keeps no files.
type bucket struct {
	url string

	mu       sync.Mutex
	requests []string // such as "PUT part"
}

// startBucket serves a bucket that answers 403 to the requests that denies names.
func startBucket(t *testing.T, denies func(kind string, h http.Header) bool) *bucket {
	b := &bucket{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		kind, answer := r.Method+" file", ""
		switch q := r.URL.Query(); {
		case q.Has("list-type"):
			kind, answer = "list", `<?xml version="1.0" encoding="UTF-8"?>`+"\n<ListBucketResult></ListBucketResult>"
		case q.Has("uploads"):
			kind, answer = "begin", "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
		case q.Has("uploadId"):
			kind, answer = r.Method+" part", "<CompleteMultipartUploadResult><Bucket>backups</Bucket></CompleteMultipartUploadResult>"
		}
		b.mu.Lock()
		b.requests = append(b.requests, kind)
		b.mu.Unlock()
		switch {
		case denies(kind, r.Header):
			w.WriteHeader(http.StatusForbidden)
		case kind == "GET file":
			w.WriteHeader(http.StatusNotFound)
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		default:
			io.WriteString(w, answer)
		}
	}))
	t.Cleanup(server.Close)
	b.url = server.URL
	return b
}

func (b *bucket) wantRequests(t *testing.T, want ...string) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Equal(b.requests, want) {
		t.Errorf("requests: %q, want %q", b.requests, want)
	}
	b.requests = nil
}

func denyNothing(string, http.Header) bool { return false }

// TestEncryption: S3 demands the headers where an object begins, and refuses them with a part.
func TestEncryption(t *testing.T) {
	for _, c := range []struct{ setting, key, want string }{
		{"", "", " "}, {"AES256", "", "AES256 "}, {"aws:kms", "", "aws:kms "}, {"aws:kms", "alias/a", "aws:kms alias/a"}, {"", "alias/a", "aws:kms alias/a"},
	} {
		b := startBucket(t, func(kind string, h http.Header) bool {
			got := h.Get("X-Amz-Server-Side-Encryption") + " " + h.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id")
			if kind == "PUT file" || kind == "begin" {
				return got != c.want
			}
			return got != " "
		})
		config := configAt(b.url)
		config.ServerSideEncryption, config.KMSKeyID = c.setting, c.key
		for _, size := range []int{0, 1, partSize} {
			if err := mustNew(t, config).Put(t.Context(), "file", bytes.NewReader(make([]byte, size))); err != nil {
				t.Errorf("%+v, %d bytes: %v", c, size, err)
			}
		}
		b.wantRequests(t, "PUT file", "PUT file", "begin", "PUT part", "POST part")
	}
}

// TestFirstStartReadsNoFile: some buckets answer 403 for a file that is missing.
func TestFirstStartReadsNoFile(t *testing.T) {
	b := startBucket(t, func(kind string, _ http.Header) bool { return kind == "GET file" })
	if names, err := mustNew(t, configAt(b.url)).List(t.Context()); err != nil || len(names) > 0 {
		t.Errorf("%v, %v", names, err)
	}
	b.wantRequests(t, "list")
}

func TestLongListing(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", strings.Repeat("<Contents><Key>orders/a</Key></Contents>", 1000))
	}))
	defer server.Close()
	if names, err := mustNew(t, configAt(server.URL)).List(t.Context()); err != nil || len(names) != 1000 {
		t.Errorf("%d names, %v", len(names), err)
	}
}

func TestMissingFile(t *testing.T) {
	if _, err := mustNew(t, configAt(startBucket(t, denyNothing).url)).Open(t.Context(), "file"); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

func TestBucketDeniesDeletes(t *testing.T) {
	for _, denied := range []bool{false, true} {
		b := startBucket(t, func(kind string, _ http.Header) bool { return denied && strings.HasPrefix(kind, "DELETE") })
		s, errSource := mustNew(t, configAt(b.url)), errors.New("the source fails")
		if err := s.Delete(t.Context(), "file"); (err != nil) != denied {
			t.Errorf("Delete: %v", err)
		}
		err := s.Put(t.Context(), "file", io.MultiReader(bytes.NewReader(make([]byte, partSize+1)), iotest.ErrReader(errSource)))
		if !errors.Is(err, errSource) || strings.Contains(err.Error(), "lifecycle rule") != denied {
			t.Errorf("Put: %v", err)
		}
		b.wantRequests(t, "DELETE file", "begin", "PUT part", "DELETE part")
	}
}

// TestEmptyFileIsCheap: a scheduler writes one every few seconds, as its lock.
func TestEmptyFileIsCheap(t *testing.T) {
	b := startBucket(t, denyNothing)
	s := mustNew(t, configAt(b.url))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := s.Put(t.Context(), "file", strings.NewReader(""))
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; err != nil || used > 1<<20 {
		t.Errorf("%v, with %d bytes of memory", err, used)
	}
	b.wantRequests(t, "PUT file")
}
