package chronoshttp

import (
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/chronos-go/chronos"
)

func (c *call) sched() *chronos.Scheduler { return c.h.config.Scheduler }

// param reads a parameter of the query.
func (c *call) param(name string) string { return c.r.URL.Query().Get(name) }

func (c *call) params(name string) []string { return c.r.URL.Query()[name] }

// isTrue reads a parameter that is true or false, and false by default.
func (c *call) isTrue(name string) (bool, error) {
	value, err := c.flag(name)
	return value != nil && *value, err
}

// flag reads a parameter that is true or false, nil if it is not there.
func (c *call) flag(name string) (*bool, error) {
	text := c.param(name)
	switch text {
	case "":
		return nil, nil
	case "true", "false":
		b := text == "true"
		return &b, nil
	}
	return nil, invalid(name, fmt.Sprintf("is %q; use true or false", text))
}

// number reads an integer parameter between least and most. It returns fallback if there is none.
func (c *call) number(name string, fallback, least, most int) (int, error) {
	text := c.param(name)
	if text == "" {
		return fallback, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most {
		return 0, invalid(name, fmt.Sprintf("is %q; use a number from %d to %d", text, least, most))
	}
	return n, nil
}

// version reads a parameter that is a version of a job.
func (c *call) version(name string) (uint64, error) {
	text := c.param(name)
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n == 0 {
		return 0, invalid(name, fmt.Sprintf("is %q; use the number of a version", text))
	}
	return n, nil
}

// timeParam reads a parameter in RFC 3339. It returns the zero time if there is none.
func (c *call) timeParam(name string) (time.Time, error) {
	text := c.param(name)
	if text == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return time.Time{}, invalid(name, fmt.Sprintf("is %q; use RFC 3339, as in 2026-01-02T15:04:05Z (a + has to be written %%2B)", text))
	}
	return t, nil
}

// durationParam reads a parameter such as 1m30s. It returns 0 if there is none.
func (c *call) durationParam(name string) (time.Duration, error) {
	text := c.param(name)
	if text == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, invalid(name, fmt.Sprintf("is %q; use a positive duration, such as 15m or 24h", text))
	}
	return d, nil
}

// pageSize reads how many items are asked for.
func (c *call) pageSize() (int, error) { return c.number("limit", 100, 1, 1000) }

// readOn iterates over a list in two steps. It first asks list for n items, which is cheap and mostly fills a page. Only
// if the loop wants more, because it has skipped items, does readOn ask for the rest.
//
// list returns up to limit items after a given item. The zero T means from the start, and the limit 0 means all.
func readOn[T any](n int, list func(after T, limit int) iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		read := 0
		for item, err := range list(*new(T), n) {
			if !yield(item, err) {
				return
			}
			read++
			if read == n { // the first list ends here
				list(item, 0)(yield)
			}
		}
	}
}

// send answers with a value as JSON.
func (c *call) send(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return c.sendJSON(b)
}

// sendJSON answers with encoded JSON.
func (c *call) sendJSON(b []byte) error {
	c.forgetBody()
	if c.failure != nil {
		return c.failure
	}
	c.w.Header().Set("Content-Type", "application/json")
	c.w.Header().Set("Content-Length", strconv.Itoa(len(b)))
	c.h.tellTime(c.w)
	c.w.WriteHeader(c.route.status)
	if c.r.Method != http.MethodHead {
		_, _ = countedWriter{c.w, c.claim}.Write(b) // an error means that nobody listens any more
	}
	return nil
}

// done answers without a body.
func (c *call) done() error {
	c.h.tellTime(c.w)
	c.w.WriteHeader(c.route.status)
	return nil
}
