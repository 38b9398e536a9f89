package main

import (
	"net/http"

	"github.com/spf13/cobra"
)

// membersCommand changes the members of a cluster.
func (c *command) membersCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "members", Short: "Change the members of a cluster",
		Long:    `Change the members of a cluster. chronos status lists them.`,
		Example: `  chronos members remove chronos-3`,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(&cobra.Command{
		Use: "remove NODE", Short: "Remove a node from the cluster for good",
		Long: `Remove a node from the cluster for good, whether it runs or not. It can join
again with an empty directory.

This refuses if the voters that remain would have no majority. If the majority
is lost already, see chronos recover. The program has to allow it
(chronoshttp.Config.AllowRemoveMember).`,
		Example: `  chronos members remove chronos-3`,
		Args:    needs("the name of a node"),
		RunE:    c.removeMember,
	})
	return cmd
}

func (c *command) removeMember(cmd *cobra.Command, args []string) error {
	a, err := c.connectToServer()
	if err != nil {
		return err
	}
	if err := a.call(cmd.Context(), http.MethodDelete, "/cluster/members/"+escaped(args[0]), nil, nil); err != nil {
		return err
	}
	if c.json {
		return c.printJSON(map[string]any{"node": args[0], "removed": true})
	}
	return c.say("%s is removed from the cluster; stop it if it runs, and delete its directory", args[0])
}
