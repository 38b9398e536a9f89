package chronoshttp

import (
	"fmt"
	"net/http"
)

// blocksFlush returns the writer that keeps http.ResponseController from flushing w, nil if none does. It
// does not try, because that would send the status. The innermost writer decides: those of echo and gin have Flush
// whatever they wrap.
func blocksFlush(w http.ResponseWriter) http.ResponseWriter {
	for {
		switch t := w.(type) {
		case interface{ Unwrap() http.ResponseWriter }:
			w = t.Unwrap()
		case http.Flusher, interface{ FlushError() error }:
			return nil
		default:
			return w
		}
	}
}

// flush turns the panic of a writer into http.ErrNotSupported. Flush cannot return an error, so many writers panic if
// the one that they wrap cannot flush.
func flush(control *http.ResponseController) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", http.ErrNotSupported, cause)
		}
	}()
	return control.Flush()
}

// cannotStream returns the answer to a request for events that w cannot flush. It logs the cause only
// once, because each open page keeps trying.
func (h *Handler) cannotStream(w http.ResponseWriter) problem {
	h.warnedOfFlush.Do(func() {
		h.log.Warn("chronoshttp: cannot stream events, because the ResponseWriter of a middleware cannot flush; the dashboard polls",
			"writer", fmt.Sprintf("%T", w), "reason", "it needs the method Unwrap() http.ResponseWriter, or Flush()",
			"advice", "exempt /api/v1/events from that middleware, or add the method to its ResponseWriter; see https://github.com/chronos-go/chronos/blob/main/docs/http.md#behind-a-router")
	})
	return problem{Status: http.StatusNotImplemented, Code: codeNoStreaming,
		Detail: "the server cannot stream events: the ResponseWriter of a middleware has neither Flush nor Unwrap; its log names the type"}
}
