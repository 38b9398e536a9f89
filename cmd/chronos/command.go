package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The exit codes. Every --help states them.
const (
	exitDone   = 0
	exitFailed = 1
	exitUsage  = 2
	exitBad    = 3
)

const exitCodes = `Exit codes:
  0  done
  1  it failed; standard error says why
  2  wrong use, such as an unknown flag
  3  a file has mistakes or damage, or an awaited run did not succeed`

// badResult is the error for exitBad. Its text has been written already if it is empty.
type badResult string

func (e badResult) Error() string { return string(e) }

// usageError is the error for exitUsage, where a command finds it itself.
type usageError string

func (e usageError) Error() string { return string(e) }

// command is one call of the program: where it reads and writes, and its global flags.
type command struct {
	in            io.Reader
	out, errOut   io.Writer
	env           func(string) string
	zone          *time.Location // of the times that it shows
	terminal      bool           // out is one
	terminalWidth int            // columns of the terminal; 0: texts are not shortened
	color         bool

	json      bool
	server    string
	dir       string
	tokenFile string

	raiseLevel bool // only some commands have this flag

	argsValid bool              // the arguments are right
	transport http.RoundTripper // replaced by tests
}

// run carries out the command in args, and returns the exit code.
func (c *command) run(ctx context.Context, args []string) int {
	root := c.root()
	root.SetArgs(args)
	root.SetIn(c.in)
	root.SetOut(c.out)
	root.SetErr(c.errOut)
	err := root.ExecuteContext(ctx)
	var usage usageError
	var bad badResult
	switch {
	case err == nil, errors.Is(err, syscall.EPIPE): // the reader, such as head, has closed the pipe
		return exitDone
	case errors.As(err, &bad): // the command worked, but a run failed or a file has mistakes
		if bad != "" {
			fmt.Fprintln(c.errOut, escapeLines(bad.Error()))
		}
		return exitBad
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		fmt.Fprintln(c.errOut, "interrupted")
		return exitFailed
	}
	fmt.Fprintln(c.errOut, "chronos: "+escapeLines(strings.TrimPrefix(err.Error(), "chronos: ")))
	if !c.argsValid || errors.As(err, &usage) { // argsValid is set once the command line is accepted
		return exitUsage
	}
	return exitFailed
}

const about = `See what a Chronos scheduler does, and tell it what to do.

Say where the scheduler is:
  --server URL   the address of its dashboard, for a program that is running
  --dir DIR      its directory, for a program that is not running; only reads

CHRONOS_SERVER sets --server. A token for the server comes from CHRONOS_TOKEN or
--token-file. With a user in the URL, http://operator@host/chronos/, it is that
user's password; otherwise it is a bearer token.`

const aboutExample = `  export CHRONOS_SERVER=http://127.0.0.1:8080/chronos/
  chronos status
  chronos jobs --failing
  chronos why nightly-report
  chronos jobs --dir /var/lib/billing/chronos`

// root returns the command tree.
func (c *command) root() *cobra.Command {
	build, _ := debug.ReadBuildInfo()
	root := &cobra.Command{
		Use: "chronos", Version: versionOf(build), Long: about, Example: aboutExample, SilenceUsage: true, SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := notBoth(cmd, "server", "dir"); err != nil {
				return err
			}
			c.argsValid = true // from here on, an error is not taken for wrong usage by default
			return nil
		},
	}
	root.Flags().Bool("version", false, "show the version of this command") // without -v, which is --verbose elsewhere
	flags := root.PersistentFlags()
	flags.StringVar(&c.server, "server", "", "`URL` of the dashboard or the HTTP API")
	flags.StringVar(&c.dir, "dir", "", "read the `DIRECTORY` of a program that is not running")
	flags.StringVar(&c.tokenFile, "token-file", "", "`FILE` with the token for the server")
	flags.BoolVar(&c.json, "json", false, "write JSON, for programs")
	_ = root.MarkPersistentFlagDirname("dir") // fails only for a flag that does not exist
	root.AddCommand(
		c.statusCommand(), c.kindsCommand(), c.jobsCommand(), c.runsCommand(), c.whyCommand(), c.changesCommand(), c.nextCommand(), c.triggerCommand(), c.signalCommand(), c.redriveCommand(), c.retryCommand(), c.dismissCommand(), c.cancelCommand(),
		c.pauseCommand(), c.resumeCommand(), c.pausedGroupsCommand(), c.tailCommand(), c.backupCommand(), c.backupsCommand(), c.checkCommand(), c.crontabCommand(),
		c.schedulesCommand(), c.scheduleCommand(), c.unscheduleCommand(), c.endGroupCommand(), c.eraseCommand(), c.recoverCommand(), c.membersCommand(),
		c.raiseLevelCommand(), c.versionCommand(),
	)
	// Make --help wrap the flags at 80 columns, and end with the exit codes.
	cobra.AddTemplateFunc("wrappedFlags", wrappedFlags)
	template := strings.NewReplacer(
		".LocalFlags.FlagUsages | trimTrailingWhitespaces", "wrappedFlags .LocalFlags",
		".InheritedFlags.FlagUsages | trimTrailingWhitespaces", "wrappedFlags .InheritedFlags",
	).Replace(root.UsageTemplate())
	root.SetUsageTemplate(template + "\n" + exitCodes + "\n")
	return root
}

// wrappedFlags describes flags in 80 columns. It hides a switch's method IsBoolFlag, for which pflag would add
// "[=true|false]" to its name.
func wrappedFlags(flags *pflag.FlagSet) string {
	var shown pflag.FlagSet
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		plain := *f
		if f.Value.Type() == "bool" {
			plain.Value = struct{ pflag.Value }{f.Value}
		}
		shown.AddFlag(&plain)
	})
	return strings.TrimRight(shown.FlagUsagesWrapped(80), "\n")
}

// say writes a line. Arguments that are texts or errors cannot control the terminal.
func (c *command) say(format string, args ...any) error {
	_, err := fmt.Fprintf(c.out, format+"\n", escapeArgs(args)...)
	return err
}

// warn writes a line to standard error.
func (c *command) warn(format string, args ...any) {
	fmt.Fprintf(c.errOut, format+"\n", escapeArgs(args)...)
}
