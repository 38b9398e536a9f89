package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/chronos-go/chronos"
)

// What a handler logs with its context is shown next to the attempt that failed.
func ExampleLogHandler() {
	log := slog.New(chronos.LogHandler(slog.NewJSONHandler(os.Stderr, nil)))
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err = s.Handle("import", func(ctx context.Context, _ chronos.Execution) error {
		log.WarnContext(ctx, "row is not valid", "row", 17)
		return errors.New("1 row is not valid")
	})
	if err != nil {
		panic(err)
	}
	if _, err := s.Put(ctx, chronos.Job{ID: "import", Handler: "import"}); err != nil {
		panic(err)
	}
	go s.Run(ctx)
	x, err := s.Trigger(ctx, "import", chronos.TriggerRequest{})
	if err != nil {
		panic(err)
	}
	if x, err = s.Wait(ctx, x.ID); err != nil {
		panic(err)
	}
	logs, err := s.Logs(ctx, x.ID)
	if err != nil {
		panic(err)
	}
	_, text, _ := strings.Cut(logs[0].Text, " ") // without the time
	fmt.Print(x.Status, ": ", text)
	// Output:
	// failed: level=WARN msg="row is not valid" row=17
}
