package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"
)

// isUnknownCall reports whether the server has refused a request because its release lacks the route or a parameter.
// It takes an unknown action for a part of the ID, and so misses the method. An unknown path has no code of its own.
func isUnknownCall(err error) bool {
	var refused *apiError
	return errors.As(err, &refused) && (refused.Status == http.StatusMethodNotAllowed || strings.HasSuffix(refused.Detail, "is no parameter of this call") ||
		strings.HasPrefix(refused.Detail, "there is nothing at this path"))
}

// explainOlderServer replaces the error of a request that only newer releases know.
func explainOlderServer(err error) error {
	if isUnknownCall(err) {
		return errors.New("the server is older than this command, and cannot do this; deploy the program with a newer chronoshttp")
	}
	return err
}

// withoutReplaced calls read with a query that leaves out the runs which a newer trigger has replaced. An older
// server redrives those, too, and gets the query as it is.
func withoutReplaced(query url.Values, read func(url.Values) error) error {
	if err := read(with(query, "replaced", "false")); !isUnknownCall(err) {
		return err
	}
	return read(query)
}

// levelGuard is the flag --raise-level. Without it, the user keeps the way back to the previous release.
type levelGuard struct{ raise bool }

func (g *levelGuard) addFlag(cmd *cobra.Command, what string) {
	cmd.Flags().BoolVar(&g.raise, "raise-level", false, "let "+what+" end the time for going back to the previous release")
}

// guard calls send with the headers for its request, and explains a refusal. what names the call, and otherwise
// continues the advice.
func (g levelGuard) guard(what, otherwise string, send func(http.Header) error) error {
	header := http.Header{}
	if !g.raise {
		header.Set("Chronos-Keep-Level", "true")
	}
	err := send(header)
	if refused := (*apiError)(nil); errors.As(err, &refused) && refused.Code == "raises-level" {
		return fmt.Errorf("nothing has changed: %s needs a new feature level, after which the previous release cannot open the data; add --raise-level, or %s", what, otherwise)
	}
	return err
}
