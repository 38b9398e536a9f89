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

func (c *command) raiseLevelCommand() *cobra.Command {
	return &cobra.Command{
		Use: "raise-level", Short: "Use this release's data format and rules now",
		Long: `Use the data format and the scheduling rules of the server's release now, and
not only seven days after the upgrade. The previous release cannot open the
data afterwards. All nodes must be upgraded.`,
		Example: `  chronos raise-level`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.raiseLevel = true
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			if err := a.call(cmd.Context(), http.MethodPost, "/cluster:raise-level", nil, nil); err != nil {
				return err
			}
			if c.json {
				return c.printJSON(map[string]any{"raised": true})
			}
			return c.say("the newest feature level is in use")
		},
	}
}
