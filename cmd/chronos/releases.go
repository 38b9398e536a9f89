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
// Older servers have no code for these cases, so only their texts tell.
func isUnknownCall(err error) bool {
	var refused *apiError
	if !errors.As(err, &refused) {
		return false
	}
	unknownAction := refused.Status == http.StatusMethodNotAllowed // the server takes the action for a part of the ID
	unknownParam := strings.HasSuffix(refused.Detail, "is no parameter of this call")
	unknownPath := strings.HasPrefix(refused.Detail, "there is nothing at this path")
	return unknownAction || unknownParam || unknownPath
}

// explainOlderServer replaces the error of a request that only newer releases know.
func explainOlderServer(err error) error {
	if isUnknownCall(err) {
		return errors.New("the server is older than this command, and cannot do this; deploy the program with a newer chronoshttp")
	}
	return err
}

// withoutReplaced calls read with a query that leaves out the runs which a newer trigger has replaced. An older server
// lacks that filter, and also redrives such runs, so read is then called again with the unchanged query.
func withoutReplaced(query url.Values, read func(url.Values) error) error {
	if err := read(with(query, "replaced", "false")); !isUnknownCall(err) {
		return err
	}
	return read(query)
}

// levelGuard is the flag --raise-level. Without the flag, the server refuses a call that would raise the feature level,
// so that the user can still go back to the previous release.
type levelGuard struct{ raise bool }

func (g *levelGuard) addFlag(cmd *cobra.Command, what string) {
	cmd.Flags().BoolVar(&g.raise, "raise-level", false, "let "+what+" end the time for going back to the previous release")
}

// guard calls send with the header that keeps the feature level, unless the user allows raising it. If the server refuses,
// the error names what as the cause, and offers otherwise as an alternative to --raise-level.
func (g levelGuard) guard(what, otherwise string, send func(http.Header) error) error {
	header := http.Header{}
	if !g.raise {
		header.Set("Chronos-Keep-Level", "true")
	}
	err := send(header)
	var refused *apiError
	if errors.As(err, &refused) && refused.Code == "raises-level" {
		return fmt.Errorf("nothing has changed: %s needs a new feature level, after which the previous release cannot open the data; add --raise-level, or %s", what, otherwise)
	}
	return err
}
