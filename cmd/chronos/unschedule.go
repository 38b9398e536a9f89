package main

import (
	"strconv"

	"github.com/spf13/cobra"
)

// unscheduleCommand removes the schedule of a group. That never raises the feature level.
func (c *command) unscheduleCommand() *cobra.Command {
	var group string
	cmd := &cobra.Command{
		Use: "unschedule JOB --group GROUP", Short: "Remove the schedule of a group",
		Long: `Remove the schedule of a group with its payload, and cancel its due times that
have not started. To stop it only for a while, use "chronos pause --group". For
a customer who leaves, use "chronos end-group".`,
		Example: `  chronos unschedule digest --group customer/4711`,
		Args:    needs("the ID of a job"), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := requireGroup(cmd, group, args[0]); err != nil {
				return err
			}
			a, err := c.connectToServer()
			if err != nil {
				return err
			}
			old, err := a.currentSchedule(cmd.Context(), schedulePath(args[0], group))
			if err != nil {
				return err
			}
			if err := a.shared.Unschedule(cmd.Context(), args[0], group); err != nil {
				return a.fromShared(err)
			}
			switch {
			case c.json:
				return c.printJSON(map[string]any{"group": group, "removed": old != nil})
			case old == nil: // a mistyped name must not look like a removal
				return c.say("nothing was removed: group %s of %s has no schedule", strconv.Quote(group), args[0])
			}
			return c.say("the schedule of group %s of %s is removed\n  was: %s", strconv.Quote(group), args[0], old.Schedule)
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "the `GROUP`, such as a customer")
	return cmd
}
