package main

import (
	"net/http"

	"github.com/spf13/cobra"
)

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
