package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
)

// recoverCommand continues a cluster that has lost its majority.
func (c *command) recoverCommand() *cobra.Command {
	var confirmation string
	cmd := &cobra.Command{
		Use: "recover", Short: "Continue a cluster that has lost its majority",
		Long: `Continue a cluster that has lost its majority, from the nodes that still run.
Do not restart them. Send this to any of them; it need not be ready.

Without --confirm, this changes nothing, and shows who goes on, who is given
up, and what can be lost. It refuses while a majority answers. The program has
to allow it (chronoshttp.Config.AllowRecover).`,
		Example: `  chronos recover
  chronos recover --confirm 1-5f0c93a1b2c4`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("confirm") && confirmation == "" {
				return usageError("--confirm is empty; run chronos recover without it to get the code")
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			var answer json.RawMessage
			body := apijson.Recover{Confirmation: confirmation}
			if err := a.call(cmd.Context(), http.MethodPost, "/cluster:recover", body, &answer); err != nil {
				return explainRecoverError(err, confirmation != "")
			}
			if c.json {
				return c.printJSON(answer)
			}
			var r apijson.Recovery
			if err := json.Unmarshal(answer, &r); err != nil {
				return err
			}
			return c.printRecovery(r)
		},
	}
	cmd.Flags().StringVar(&confirmation, "confirm", "", "carry out the plan with this `CODE`")
	return cmd
}

// explainRecoverError adds advice to the error of a server that has not answered.
func explainRecoverError(err error, confirmed bool) error {
	switch _, isAnswer := errors.AsType[*apiError](err); {
	case isAnswer:
		return err
	case confirmed:
		return fmt.Errorf("%w; the recovery may have begun, so repeat this command", err)
	}
	return fmt.Errorf("%w; a load balancer leaves out nodes that are not ready, so give the address of a survivor itself", err)
}

func (c *command) printRecovery(r apijson.Recovery) error {
	if r.Done {
		return c.paragraph(fmt.Sprintf("The cluster goes on with %s. Nodes that start with an empty directory join by themselves.",
			strings.Join(r.Survivors, ", ")), "")
	}
	t := c.table([]string{"WHY"}, "NODE", "PLAN", "WHY")
	for _, node := range r.Survivors {
		why := "it answers"
		if node == r.Leader {
			why = "it has the most complete log"
		}
		t.add(cell{text: node}, cell{text: "goes on"}, cell{text: why})
	}
	for _, lost := range r.Lost {
		t.add(cell{text: lost.Node}, cell{text: "is given up"}, cell{text: lost.Reason})
	}
	loss := "Writes are lost if only the nodes that are given up have them."
	if !r.NewestWrite.IsZero() {
		loss = fmt.Sprintf("The newest write here is from %s, %s. Later ones are lost if only the nodes that are given up have them.",
			c.formatTime(r.NewestWrite), fromNow(r.NewestWrite))
	}
	return errors.Join(
		t.print(),
		c.say(""),
		c.paragraph(loss+" Runs from that time can be repeated, even those of jobs that run at most once.", ""),
		c.say(""),
		c.paragraph("Nothing was changed yet. Make sure that the nodes that are given up are gone. If they are only cut off, "+
			"they go on as a second cluster, and jobs run twice. Then:", ""),
		c.say("  chronos recover --confirm %s", r.Confirmation))
}
