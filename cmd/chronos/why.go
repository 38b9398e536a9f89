package main

import (
	"strings"

	"github.com/spf13/cobra"
)

// whyCommand explains what a job does.
func (c *command) whyCommand() *cobra.Command {
	var group string
	var allJobs bool
	cmd := &cobra.Command{
		Use: "why JOB|EXECUTION | --all-jobs --group GROUP", Short: "Say why a job does not run, or fails",
		Long: `Say why a job, one of its groups or one execution does not run, or fails.

With --all-jobs, show a group's schedules, pauses, unfinished runs and failures
in each job that you may read. To find an execution by its key or its payload,
use "chronos runs --verbose".`,
		Example: `  chronos why nightly-report
  chronos why digest --group customer/4711
  chronos why --all-jobs --group customer/4711
  chronos why nightly-report --dir /var/lib/billing/chronos`,
		Args: needsJobOrAllJobs(&allJobs, needs("the ID of a job")), ValidArgsFunction: c.completeJobs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkGroupFlag(cmd, group, nil); err != nil {
				return err
			}
			if group != "" && !allJobs && isExecution(args[0]) {
				return usageError("--group needs the ID of a job, not of an execution")
			}
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			if allJobs {
				return c.explainGroupInAllJobs(cmd.Context(), a, group)
			}
			var found []finding
			switch {
			case group != "":
				found, err = c.explainGroup(cmd.Context(), a, args[0], group)
			case isExecution(args[0]):
				found, err = c.explainRun(cmd.Context(), a, args[0])
			default:
				found, err = c.explain(cmd.Context(), a, args[0])
			}
			if err != nil {
				return err
			}
			if c.json {
				jobID, _, _ := strings.Cut(args[0], ":")
				return c.printJSON(struct {
					Job      string    `json:"job"`
					Group    string    `json:"group,omitempty"`
					Findings []finding `json:"findings"`
				}{jobID, group, found})
			}
			return c.printFindings(markUrgency(forPerson(found, group == "" && !isExecution(args[0]))))
		},
	}
	cmd.Flags().StringVar(&group, "group", "", "only about this `GROUP`, such as a customer")
	cmd.Flags().BoolVar(&allJobs, "all-jobs", false, "with --group, in place of a job: what the group has in each job")
	return cmd
}
