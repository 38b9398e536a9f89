package main

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"
)

// isUnknownCall reports whether the server has refused a request because its release lacks the route, a parameter
// or a field. Older servers have no code for these cases, so only their texts tell.
func isUnknownCall(err error) bool {
	var refused *apiError
	if !errors.As(err, &refused) {
		return false
	}
	unknownAction := refused.Status == http.StatusMethodNotAllowed // the server takes the action for a part of the ID
	unknownParam := strings.HasSuffix(refused.Detail, "is no parameter of this call")
	unknownField := strings.HasSuffix(refused.Detail, "is not a field of this call")
	unknownPath := strings.HasPrefix(refused.Detail, "there is nothing at this path")
	return unknownAction || unknownParam || unknownField || unknownPath
}

// explainOlderServer replaces the error of a request that only newer releases know.
func explainOlderServer(err error) error {
	if isUnknownCall(err) {
		return errors.New("the server is older than this command, and cannot do this; deploy the program with a newer chronoshttp")
	}
	return err
}

// onlyUnrepaired calls read with a query that leaves out the runs which are replaced or dismissed. An older server
// lacks one of these filters or both, and has no such runs, so read is then called again without them.
func onlyUnrepaired(query url.Values, read func(url.Values) error) (err error) {
	notReplaced := with(query, "replaced", "false")
	for _, q := range []url.Values{with(notReplaced, "dismissed", "false"), notReplaced, query} {
		err = read(q)
		if !isUnknownCall(err) {
			break
		}
	}
	return err
}

// addRaiseLevel adds the flag --raise-level to a command whose calls can need a new feature level.
func (c *command) addRaiseLevel(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.raiseLevel, "raise-level", false, "let it end the time for going back to the previous release")
}

// keepLevel is the transport of every command without --raise-level. It has the server refuse a call that would raise
// the feature level, so that the user can still go back to the previous release.
type keepLevel struct{ next http.RoundTripper }

func (k keepLevel) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Chronos-Keep-Level", "true")
	return k.next.RoundTrip(r)
}

// levelRefusal explains the server's refusal of such a call.
const levelRefusal = "not done: this needs a new feature level, after which the previous release cannot open the data; " +
	"add --raise-level, or wait until the level has risen by itself"
