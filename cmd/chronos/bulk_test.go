package main

import (
	"net/http"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// The command refuses an empty filter by itself, before it sends a request.
func TestChangesOfManyRefuseEmptyFilters(t *testing.T) {
	w := newTerminal(t)
	w.transport = inProcess{http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("a request for %s", r.URL) })}
	for _, line := range []string{"cancel job --all", "redrive job --all", "retry job --all", "resume --all", "erase"} {
		args := strings.Fields(line)
		cmd, _, err := new(command).root().Find(args[:1])
		if err != nil {
			t.Fatal(err)
		}
		for _, empty := range []string{"", " \t"} {
			w.want(exitUsage, cmd.Name(), empty, "--all")
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
				isReason := f.Name == "note" && cmd.Name() != "resume"
				isName := empty != "" && (f.Name == "group" || f.Name == "key")
				if f.Value.Type() != "bool" && !isReason && !isName {
					w.want(exitUsage, append(strings.Fields(line), "--"+f.Name, empty)...)
				}
			})
		}
	}
}
