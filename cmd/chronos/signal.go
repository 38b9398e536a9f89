package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/chronosclient"
)

// signalCommand sends a signal to a run.
func (c *command) signalCommand() *cobra.Command {
	var key, payload string
	cmd := &cobra.Command{
		Use: "signal EXECUTION NAME | JOB NAME --key KEY", Short: "Send a signal to a run that waits for it",
		Long: `Send the signal NAME to one execution, or to the item of a job that has a key.
Its handler gets the signal from Await, also if it does not wait for it yet.
"chronos why" shows the name that a run waits for.

The first signal of a name counts: a repeat succeeds, and changes nothing. The
command fails if the wait has timed out, or the run has ended without it.

If the item is still a row of an outbox, the signal may wait there, too. If it
is refused later, that is the finding "signal-refused".`,
		Example: `  chronos signal orders:0d5c2e6f0b1f8000-7k2m approved
  chronos signal orders paid --key order/17 --payload-file payment.json
  echo true | chronos signal orders approved --key order/17 --payload-file -`,
		Args: takes("an execution or a job, and the name of the signal", 2, 2),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return c.completeJobs(cmd, args, typed)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			id, name := args[0], args[1]
			if err := checkSignal(cmd, id, name); err != nil {
				return err
			}
			value, err := c.readSignalValue(payload)
			if err != nil {
				return err
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			defer a.close()
			if isExecution(id) {
				err = a.shared.Signal(cmd.Context(), id, name, value)
			} else {
				err = chronosclient.For[any](a.shared, id).Signal(cmd.Context(), key, name, value)
			}
			switch {
			case err != nil:
				return a.fromShared(err)
			case c.json:
				return c.printJSON(map[string]any{"signaled": true})
			case isExecution(id):
				return c.say("%s has the signal %s", id, strconv.Quote(name))
			}
			return c.say("the signal %s is stored for the item %s of %s", strconv.Quote(name), strconv.Quote(key), id)
		},
	}
	cmd.Flags().StringVar(&key, "key", "", "with a job: the `KEY` with which the item was triggered")
	cmd.Flags().StringVar(&payload, "payload-file", "", "`FILE` with the signal's value in JSON; - is standard input")
	c.addRaiseLevel(cmd)
	return cmd
}

// checkSignal refuses arguments and flags that do not fit together. An empty --payload-file is most likely a variable that
// nobody has set, and a second signal could not correct the value.
func checkSignal(cmd *cobra.Command, id, name string) error {
	hasKey := cmd.Flags().Changed("key")
	switch {
	case name == "":
		return usageError("the name of the signal is empty")
	case isExecution(id) && hasKey:
		return usageError("--key needs the ID of a job, not of an execution")
	case !isExecution(id) && !hasKey:
		return usageError(fmt.Sprintf("%q is no execution; to signal an item of that job, add --key", id))
	}
	return refuseEmptyFilters(cmd, []string{id}, "key", "payload-file")
}

// readSignalValue reads the file of --payload-file, and returns nil without one. It refuses an empty file, which a
// command that has failed leaves in a pipe.
func (c *command) readSignalValue(file string) (json.RawMessage, error) {
	if file == "" {
		return nil, nil
	}
	value, err := c.readFile(file)
	if err != nil {
		return nil, err
	}
	value = bytes.TrimPrefix(value, []byte("\ufeff")) // editors on Windows begin a file with a byte-order mark
	if !json.Valid(value) || !utf8.Valid(value) {
		return nil, errors.New(`--payload-file is not JSON in UTF-8, so Await could not decode it; a text needs quotes, as in "yes"`)
	}
	return value, nil
}
