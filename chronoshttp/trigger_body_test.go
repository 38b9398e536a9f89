package chronoshttp

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos"
)

func TestLargestPayloadInEachEncoding(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowPayloads: true}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		const later = `{"at":"2100-01-01T00:00:00Z",`
		text := strings.Repeat("x", 1_000_000)
		value := `"` + text[2:] + `"`
		check := func(id, want string) {
			t.Helper()
			equal(t, "same payload", *decode[payloadJSON](r.get(base + "/executions/" + id + ":payload")).Payload == want, true)
		}
		escaped := later + `"payload":"` + strings.Repeat(`\u0078`, len(text)) + `"}`
		check(decode[executionJSON](r.call("POST", base+"/jobs/a:trigger", escaped).want(http.StatusAccepted)).ID, text)
		list := `{"triggers":[` + later + `"payload_json":` + value + `},` + later + `"payload_base64":"` + base64.StdEncoding.EncodeToString([]byte(text)) + `"}]}`
		stored := decode[triggeredJSON](r.call("POST", base+"/jobs/a:trigger-all", list).want(http.StatusAccepted)).Executions
		check(stored[0].ID, value)
		check(stored[1].ID, text)
	})
}

func TestLimitsOfBodies(t *testing.T) {
	for _, c := range []struct {
		maxBody    int64
		path       string
		size       int
		wantDetail string
	}{
		{0, "/jobs/a:trigger", 6<<20 + 1, "a payload 1000000"},
		{1 << 20, "/jobs/a:trigger", 1<<20 + 1, "1048576 bytes"},
		{0, "/jobs/a:backfill", 1<<20 + 1, "1048576 bytes"},
	} {
		bubble(t, Config{Authorize: anybody, MaxBody: c.maxBody}, func(t *testing.T, r *rig) {
			p := r.call("POST", base+c.path, strings.Repeat(" ", c.size)).problem(http.StatusRequestEntityTooLarge, codeTooLarge, "")
			if !strings.Contains(p.Detail, c.wantDetail) {
				t.Errorf("%+v: %s", c, p.Detail)
			}
		})
	}
}

// A countingReader lets a test see how much a handler has read, while the handler may go on.
type countingReader struct {
	from io.Reader
	read atomic.Int64
}

func (r *countingReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.read.Add(int64(n))
	return n, err
}

func TestLargeBodiesTakeTurns(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		const content = `{"at":"2100-01-01T00:00:00Z"}`
		large := content + strings.Repeat(" ", largeBody)
		// send begins a request, whose caller waits in vain for the result.
		send := func(body io.Reader, size, protocol int) {
			req := httptest.NewRequestWithContext(t.Context(), "POST", base+"/jobs/a:trigger?wait=1m", body)
			req.Header.Set("Content-Type", "application/json")
			req.ContentLength = int64(size)
			req.ProtoMajor = protocol
			go r.h.ServeHTTP(httptest.NewRecorder(), req)
			synctest.Wait()
		}
		stored := func() int { return len(decode[executionsJSON](r.get(base + "/executions")).Items) }
		// takeTurns gives all turns to senders that stall, and returns the last of them.
		takeTurns := func() (sender *io.PipeWriter) {
			for range largeBodiesAtOnce {
				stalled, w := io.Pipe()
				t.Cleanup(func() { _ = stalled.Close() })
				send(stalled, len(large), 1)
				sender = w
			}
			return sender
		}
		slow := takeTurns()
		http1 := &countingReader{from: strings.NewReader(large)}
		http2 := &countingReader{from: strings.NewReader(large)}
		send(http1, len(large), 1)
		send(http2, len(large), 2)
		send(strings.NewReader(large), -1, 1)
		send(strings.NewReader(content), len(content), 1)
		equal(t, "bytes read", [2]int64{http1.read.Load(), http2.read.Load()}, [2]int64{0, int64(len(large))})
		equal(t, "items while others have the turns", stored(), 1)
		r.pass(uploadPatience)
		equal(t, "items beside slow senders", stored(), 4)

		takeTurns()
		_, _ = io.WriteString(slow, large)
		_ = slow.Close()
		synctest.Wait()
		equal(t, "items while a slow sender waits for a new turn", stored(), 4)
		r.pass(uploadPatience)
		equal(t, "items after that turn", stored(), 5)
	})
}
