package chronoshttp

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
)

// withLongText returns JSON values for a type, each with the text in another place.
func withLongText(t reflect.Type, text string) (values []any) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t == reflect.TypeFor[json.RawMessage]() {
		return []any{text}
	}
	switch kindFor(t) {
	case '{':
		values = append(values, map[string]any{text: "x"})
		if t.Kind() == reflect.Map {
			return append(values, map[string]any{"x": text})
		}
		for _, f := range reflect.VisibleFields(t) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
				for _, v := range withLongText(f.Type, text) {
					values = append(values, map[string]any{name: v})
				}
			}
		}
		return values
	case '[':
		for _, v := range withLongText(t.Elem(), text) {
			values = append(values, []any{v})
		}
		return values
	}
	return []any{text}
}

func TestNoErrorEchoesLongInput(t *testing.T) {
	const most = 8 << 10
	long := strings.Repeat("é", 10<<10)
	var log bytes.Buffer
	config := Config{
		Logger: slog.New(slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})), AllowErase: true, AllowPayloads: true, AllowRemoveMember: true,
		Authorize: func(r *http.Request, a Access) (string, error) {
			if r.Header.Get("Refuse") != "" {
				return "", errors.New("may not use " + a.Job)
			}
			return "ann", nil
		},
	}
	bubble(t, config, func(t *testing.T, r *rig) {
		for _, rt := range routes {
			if rt.media != "" { // a stream
				continue
			}
			r.put(chronos.Job{ID: "a"})
			try := func(id, query string, body any, header string) {
				text, _ := json.Marshal(body)
				req := httptest.NewRequest(rt.method, strings.Replace(rt.path, "{id}", id, 1)+query, bytes.NewReader(text))
				req.Header.Set("Content-Type", "application/json")
				req.Header.Set(header, long)
				w := httptest.NewRecorder()
				log.Reset()
				r.h.ServeHTTP(w, req)
				if (w.Code >= 400 && w.Body.Len() > most) || log.Len() > most || strings.Contains(w.Body.String(), "\ufffd") {
					t.Errorf("%s: an answer of %d bytes, and a log of %d: %.200s %.200s", rt.name, w.Body.Len(), log.Len(), w.Body, &log)
				}
			}
			for _, id := range []string{long, long + ":x", "a:" + long} {
				try(id, "", nil, "Other")
				try(id, "", nil, "Refuse")
			}
			try("a", "?"+long+"=1", nil, "Other")
			for _, p := range rt.query {
				try("a", "?"+p.name+"="+long, nil, "Other")
			}
			for _, p := range slices.Concat(rt.header, []param{{name: "Content-Type"}}) {
				try("a", "", nil, p.name)
			}
			if rt.body != nil {
				for _, body := range withLongText(reflect.TypeOf(rt.body), long) {
					try("a", "", body, "Other")
				}
			}
		}
	})
}

func TestShortenedErrorKeepsItsAdvice(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		p := r.get(base+"/jobs?paused="+strings.Repeat("x", megabyte)).problem(http.StatusBadRequest, codeInvalid, "paused")
		if !strings.HasPrefix(p.Detail, `paused is "xxx`) || !strings.HasSuffix(p.Detail, `xxx"; use true or false`) {
			t.Errorf("got %.3000s", p.Detail)
		}
	})
}
