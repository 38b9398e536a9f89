// Command calls times what users call: in Go, through chronosclient, through the HTTP API, and with the chronos command.
// It does so on states of several sizes, and prints each call's time, its growth, and the ten slowest calls.
//
//	make bench-calls
//	make bench-calls CALLS='-sizes 50000,500000 -run search -dir /var/tmp/calls'
//
// A size is the number of finished items. All else in the state, and the input of each bulk call, is a tenth of that or
// less (state.go). The scheduler and its server are in this process, so a call's processor time includes theirs, and that
// of the command. On a busy machine, trust that figure more than the elapsed time.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// settings are the flags.
type settings struct {
	sizes        []int
	only         *regexp.Regexp
	dir, command string
	profile      string
}

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "calls:", err)
		os.Exit(1) //nolint:forbidigo // a program, not the library
	}
}

func run(args []string, out io.Writer) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	s, err := parse(args)
	if err != nil {
		return err
	}
	if s.dir == "" {
		if s.dir, err = os.MkdirTemp("", "chronos-calls"); err != nil {
			return err
		}
		defer os.RemoveAll(s.dir)
	}
	rows := rowsOf(slices.Concat(reads, writes, tools), s)
	for _, size := range s.sizes {
		if err := measureAll(ctx, s, size, rows); err != nil {
			return fmt.Errorf("size %d: %w", size, err)
		}
	}
	return report(out, s.sizes, rows)
}

func parse(args []string) (s settings, err error) {
	flags := flag.NewFlagSet("calls", flag.ContinueOnError)
	sizes := flags.String("sizes", "5000,50000", "the numbers of finished items; growth is that from the last but one to the last")
	only := flags.String("run", "", "only the calls whose \"name/interface\" matches this `expression`")
	flags.StringVar(&s.dir, "dir", "", "keep the states in this `directory`, and reuse them; they are good for a day")
	flags.StringVar(&s.command, "command", "", "the `path` of the chronos command; without it, the command is not timed")
	flags.StringVar(&s.profile, "cpuprofile", "", "write a profile of the calls on the last state to this `file`")
	if err := flags.Parse(args); err != nil {
		return s, err
	}
	for text := range strings.SplitSeq(*sizes, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < smallestSize {
			return s, fmt.Errorf("-sizes has %q; each must be a number of at least %d", text, smallestSize)
		}
		s.sizes = append(s.sizes, size)
	}
	s.only, err = regexp.Compile(*only)
	return s, err
}
