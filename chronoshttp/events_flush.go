package chronoshttp

import (
	"fmt"
	"net/http"
)

// blocksFlush returns the writer that keeps http.ResponseController from flushing w, nil if none does. It
// does not try, because that would send the status.
func blocksFlush(w http.ResponseWriter) http.ResponseWriter {
	for {
		switch t := w.(type) {
		case http.Flusher, interface{ FlushError() error }:
			return nil
		case interface{ Unwrap() http.ResponseWriter }:
			w = t.Unwrap()
		default:
			return w
		}
	}
}

// cannotStream returns the answer to a request for events that w cannot flush. It logs the cause only
// once, because each open page keeps trying.
func (h *Handler) cannotStream(w http.ResponseWriter) problem {
	h.warnedOfFlush.Do(func() {
		h.log.Warn("chronoshttp: cannot stream events, because the ResponseWriter of a middleware cannot flush; the dashboard polls",
			"writer", fmt.Sprintf("%T", w), "reason", "it needs the method Unwrap() http.ResponseWriter, or Flush()",
			"advice", "add that method to the middleware's ResponseWriter; see https://github.com/chronos-go/chronos/blob/main/docs/http.md#behind-a-proxy")
	})
	return problem{Status: http.StatusNotImplemented, Code: codeNoStreaming,
		Detail: "the server cannot stream events: the ResponseWriter of a middleware has neither Flush nor Unwrap; its log names the type"}
}
