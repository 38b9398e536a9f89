package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// needs takes exactly one argument, and says which one if it is missing.
func needs(what string) cobra.PositionalArgs { return takes(what, 1, 1) }

// needsSome takes one argument or more.
func needsSome(what string) cobra.PositionalArgs { return takes(what, 1, 0) }

// mayHave takes one argument or none.
func mayHave(what string) cobra.PositionalArgs { return takes(what, 0, 1) }

// takes returns a check that a command has between minArgs and maxArgs arguments; a maxArgs of 0
// means no limit. Errors name the arguments by description, such as "the ID of a job".
func takes(description string, minArgs, maxArgs int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch n := len(args); {
		case n < minArgs:
			return usageError(fmt.Sprintf("%s needs %s; see %s --help", cmd.Name(), description, cmd.CommandPath()))
		case maxArgs > 0 && n > maxArgs:
			return usageError(fmt.Sprintf("%s takes only %s, and %q is too much", cmd.Name(), description, args[maxArgs]))
		}
		return nil
	}
}

// refuseEmptyFilters returns an error if a job among args, or one of the named flags, is empty or has only spaces. That is
// most likely a variable that nobody has set. Each command that changes many jobs or runs calls it.
func refuseEmptyFilters(cmd *cobra.Command, args []string, flags ...string) error {
	isEmpty := func(value string) bool { return strings.TrimSpace(value) == "" }
	if slices.ContainsFunc(args, isEmpty) {
		return usageError("the ID of the job is empty")
	}
	for _, name := range flags {
		if !cmd.Flags().Changed(name) {
			continue
		}
		value := cmd.Flag(name).Value
		values := []string{value.String()}
		if repeated, ok := value.(pflag.SliceValue); ok {
			values = repeated.GetSlice()
		}
		mayBeSpaces := name == "group" || name == "key" // such a name selects only itself
		if slices.Contains(values, "") || (!mayBeSpaces && slices.ContainsFunc(values, isEmpty)) {
			return usageError("--" + name + " is empty")
		}
	}
	return nil
}

// notBoth refuses two flags that exclude each other.
func notBoth(cmd *cobra.Command, one, other string) error {
	if cmd.Flags().Changed(one) && cmd.Flags().Changed(other) {
		return usageError(fmt.Sprintf("give --%s or --%s, not both", one, other))
	}
	return nil
}
