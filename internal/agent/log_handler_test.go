package agent

import (
	"context"
	"io"
	"log" //nolint:depguard // slog's built-in handler writes through it
	"log/slog"
	"strings"
	"testing"
)

// A handler around slog's built-in one can become the default. Without care, its first line waits for itself.
func TestLogHandlerAsTheDefault(t *testing.T) {
	builtIn, writer, flags := slog.Default(), log.Writer(), log.Flags()
	defer func() {
		slog.SetDefault(builtIn)
		log.SetOutput(writer)
		log.SetFlags(flags)
	}()
	var out strings.Builder
	log.SetOutput(&out)
	asText := func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }
	logger := slog.New(LogHandler(builtIn.Handler(), asText, func(context.Context) KeepLine { return nil })).With("n", 1)
	logger.Info("before")
	slog.SetDefault(logger)
	slog.Info("after")
	log.Print("old")
	for _, want := range []string{"INFO before n=1\n", "msg=after n=1\n", "msg=old n=1\n"} {
		if strings.Count(out.String(), want) != 1 {
			t.Errorf("want %q once in\n%s", want, out.String())
		}
	}
}
