package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// kind is a kind of work.
type kind struct {
	apijson.Kind

	held    int     // runs that a pause holds; api.holds takes them out of Backlog
	finding finding // the most urgent, if it has one; rankKinds sets it
}

// activity is what a kind has done in some time.
type activity apijson.Activity

func (a activity) endedAs(statuses ...string) (n int) {
	for _, status := range statuses {
		n += a.Ended[chronos.Status(status)]
	}
	return n
}

func (a activity) failed() int { return a.endedAs(unsuccessful...) }
func (a activity) ran() int    { return a.failed() + a.Ended["succeeded"] }

// attempts also counts those that end in a sleep, a wait, a postponement or a cancellation. A lost attempt has no duration.
func (a activity) attempts() int { return max(a.ran()+a.Retried, a.Run.Count-a.Spared+a.Ended["lost"]) }

// enoughAttempts are the fewest attempts whose median is meaningful.
const enoughAttempts = 5

// lately returns the shortest period with enoughAttempts, or else the last day.
func (k kind) lately() activity {
	for _, a := range []apijson.Activity{k.LastMinutes, k.LastHour} {
		if a.Run.Count >= enoughAttempts {
			return activity(a)
		}
	}
	return activity(k.LastDay)
}

// rankKinds gives each kind its most urgent finding, and sorts the kinds in the order of these. The busiest of the
// others follow.
func rankKinds(kinds []kind, found []finding) {
	urgency := map[string]int{} // 0 without a finding
	for i, k := range kinds {
		if at := slices.IndexFunc(found, func(f finding) bool { return f.Subject.Kind == k.Name }); at >= 0 {
			kinds[i].finding = found[at]
			urgency[k.Name] = len(found) - at
		}
	}
	slices.SortFunc(kinds, func(a, b kind) int { return cmp.Or(urgency[b.Name]-urgency[a.Name], busiestFirst(a, b)) })
}

func busiestFirst(a, b kind) int {
	return cmp.Or(cmp.Compare(b.Backlog, a.Backlog), cmp.Compare(activity(b.LastDay).ran(), activity(a.LastDay).ran()), cmp.Compare(a.Name, b.Name))
}

// kinds returns the kinds of work. whole is the API's unchanged list, for --json.
func (a *api) kinds(ctx context.Context) (kinds []kind, whole json.RawMessage, err error) {
	var answer struct{ Items json.RawMessage }
	if err := a.get(ctx, "/kinds", &answer); err != nil {
		return nil, nil, err
	}
	err = json.Unmarshal(answer.Items, &kinds)
	return kinds, answer.Items, err
}

// kindQuery adds the value of --kind to a query. It refuses an empty value, which is most likely an unset variable.
func kindQuery(cmd *cobra.Command, query url.Values, name string) error {
	if name != "" {
		query.Set("kind", name)
	} else if cmd.Flags().Changed("kind") {
		return usageError("--kind is empty")
	}
	return nil
}

// requireKinds returns an error if name is set, but the kinds are still being counted. It asks for the kind alone,
// because with a second filter the server would only answer that no job matches.
func (a *api) requireKinds(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	return a.get(ctx, "/jobs?"+url.Values{"kind": {name}, "limit": {"1"}}.Encode(), nil)
}

// kindsCommand lists the kinds of work.
func (c *command) kindsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "kinds", Short: "List the handlers, with their backlogs and durations",
		Long: `List the handlers, and the hosts of webhooks. --kind selects one of them in
other commands. Those with a finding come first.

  FINDING  the code of the most urgent; "chronos status" explains it
  BACKLOG  runs that are due and have not started, without the held ones
  OLDEST   for how long the oldest of them has been due
  ENDS     when the backlog ends, at the pace of the last five minutes
  RATE     attempts a minute, over the last five minutes
  FAILED   the share of the failed ones, also if they are tried again
  TAKES    the median duration in those minutes; of rare runs, in an hour or day
  WAS      that in the week before the last day
  HELD     runs that are due, and that a pause holds
  BOOKED   runs for a later time
  ASLEEP   runs whose handlers sleep, or wait for a signal or their children`,
		Example: `  chronos kinds
  chronos kinds --json | jq '.items[] | {name, backlog, done_at}'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			kinds, whole, err := a.kinds(cmd.Context())
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(map[string]json.RawMessage{"items": whole})
			}
			if _, err := a.holds(cmd.Context(), kinds); err != nil {
				return err
			}
			found, err := a.findings(cmd.Context())
			if err != nil {
				return err
			}
			rankKinds(kinds, found)
			return c.printTable(c.kindsTable(kinds), nil, "no handler has work", false)
		},
	}
}

// kindsTable makes a table with a row for each kind. It leaves out the columns in which no kind has a value.
func (c *command) kindsTable(kinds []kind) *table {
	t := c.table([]string{"FINDING", "HANDLER"}, "HANDLER", "BACKLOG", "OLDEST", "ENDS", "RATE", "FAILED", "TAKES", "WAS", "HELD", "BOOKED", "ASLEEP", "FINDING")
	for _, k := range kinds {
		var oldest, rate, failed cell
		if k.hasPace() {
			oldest = cell{text: shortDuration(time.Since(k.Since))}
		}
		if now := activity(k.LastMinutes); now.attempts() > 0 {
			rate = cell{text: rateText(now)}
			failed = cell{text: percent(now.failed()+now.Retried, now.attempts())}
		}
		t.add(cell{text: k.Name}, cell{text: strconv.Itoa(k.Backlog)}, oldest, cell{text: k.endText()}, rate, failed,
			cell{text: medianText(k.lately())}, cell{text: medianText(activity(k.LastWeek))}, cell{text: roughly(k.held)}, cell{text: roughly(k.Booked)}, cell{text: roughly(k.Sleeping)}, cell{k.finding.Code, k.finding.tone()})
	}
	t.removeEmpty()
	return t
}

// hasPace reports whether a kind has a backlog, and its age and growth are not mostly those of held work.
func (k kind) hasPace() bool { return k.Backlog > k.held }

// endText says when the backlog of a kind ends, or why it does not.
func (k kind) endText() string {
	switch {
	case !k.hasPace():
		return ""
	case !k.DoneAt.IsZero():
		return endsIn(k.DoneAt)
	case k.Growth > 0:
		return "grows"
	}
	return "stalls"
}

// endsIn formats the time until an estimated end. That is at least a second, even if the server's clock is behind.
func endsIn(t time.Time) string {
	return "in " + shortDuration(max(time.Until(t).Round(time.Second), time.Second))
}

// rateText formats the attempts of a period as so many in a minute.
func rateText(a activity) string {
	perMinute := float64(a.attempts()) / max(a.To.Sub(a.From).Minutes(), 1)
	if perMinute < 10 {
		return fmt.Sprintf("%.2g/m", perMinute)
	}
	return roughly(int(perMinute+0.5)) + "/m"
}

func medianText(a activity) string {
	if a.Run.Count == 0 {
		return ""
	}
	return shortDuration(time.Duration(a.Run.P50))
}

// roughly writes a number in at most four characters, and nothing for 0.
func roughly(n int) string {
	switch {
	case n == 0:
		return ""
	case n < 10_000:
		return strconv.Itoa(n)
	case n < 1_000_000:
		return strconv.Itoa(n/1_000) + "k"
	case n < 10_000_000:
		return fmt.Sprintf("%d.%dM", n/1_000_000, n/100_000%10)
	}
	return strconv.Itoa(n/1_000_000) + "M"
}

// percent formats a share. It shows 0% only for none, and 100% only for all.
func percent(part, whole int) string {
	if part > 0 && part*100 < whole {
		return "<1%"
	}
	return strconv.Itoa(part*100/whole) + "%"
}
