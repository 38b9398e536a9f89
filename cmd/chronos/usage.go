package main

import (
	"fmt"

	"github.com/spf13/cobra"
)

// needs takes exactly one argument, and says which one if it is missing.
func needs(what string) cobra.PositionalArgs { return takes(what, 1, 1) }

// needsSome takes one argument or more.
func needsSome(what string) cobra.PositionalArgs { return takes(what, 1, 0) }

// mayHave takes one argument or none.
func mayHave(what string) cobra.PositionalArgs { return takes(what, 0, 1) }

// takes accepts between low and high arguments; a high of 0 means no limit. what names them in
// errors.
func takes(what string, low, high int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch n := len(args); {
		case n < low:
			return usageError(fmt.Sprintf("%s needs %s; see %s --help", cmd.Name(), what, cmd.CommandPath()))
		case high > 0 && n > high:
			return usageError(fmt.Sprintf("%s takes only %s, and %q is too much", cmd.Name(), what, args[high]))
		}
		return nil
	}
}

// notBoth refuses two flags that exclude each other.
func notBoth(cmd *cobra.Command, one, other string) error {
	if cmd.Flags().Changed(one) && cmd.Flags().Changed(other) {
		return usageError(fmt.Sprintf("give --%s or --%s, not both", one, other))
	}
	return nil
}
