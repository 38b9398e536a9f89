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
)

// kind is what the commands need of a kind of work.
type kind struct {
	Name     string    `json:"name"`
	Backlog  int       `json:"backlog"`
	Since    time.Time `json:"since"`
	Growth   float64   `json:"growth"`
	DoneAt   time.Time `json:"done_at"`
	Sleeping int       `json:"sleeping"`
	Booked   int       `json:"booked"`
	LastHour activity  `json:"last_hour"`
	LastDay  activity  `json:"last_day"`
	LastWeek activity  `json:"last_week"`
}

// activity is what a kind has done in some time.
type activity struct {
	Ended map[string]int `json:"ended"`
	Run   struct {
		Count  int    `json:"count"`
		Median string `json:"p50"`
	} `json:"run"`
}

func (a activity) endedAs(statuses ...string) (n int) {
	for _, status := range statuses {
		n += a.Ended[status]
	}
	return n
}

func (a activity) failed() int { return a.endedAs(unsuccessful...) }
func (a activity) ran() int    { return a.failed() + a.Ended["succeeded"] }

func (a activity) median() time.Duration {
	d, _ := time.ParseDuration(a.Run.Median) // absent without attempts
	return d
}

const (
	enoughAttempts = 5 // the fewest attempts whose median is meaningful
	// A kind has got slower if it takes slowerFactor times as long, and slowerBy longer. The dashboard says the same.
	slowerFactor, slowerBy = 2, 100 * time.Millisecond
)

// lately returns the last hour, or the last day if the kind has hardly run in that hour.
func (k kind) lately() activity {
	if k.LastHour.Run.Count >= enoughAttempts {
		return k.LastHour
	}
	return k.LastDay
}

func (k kind) gotSlower() bool {
	now := k.lately()
	before := k.LastWeek
	if now.Run.Count < enoughAttempts || before.Run.Count < enoughAttempts {
		return false
	}
	return now.median() >= max(slowerFactor*before.median(), before.median()+slowerBy)
}

func (k kind) isBehind() bool { return k.Backlog > 0 && time.Since(k.Since) >= queueAgeMax }

// compareKinds sorts first the kinds that are behind, slower or failing, and then the busiest kinds.
func compareKinds(a, b kind) int {
	first := func(has func(kind) bool) int {
		switch {
		case has(a) == has(b):
			return 0
		case has(a):
			return -1
		}
		return 1
	}
	return cmp.Or(first(kind.isBehind), first(kind.gotSlower), first(func(k kind) bool { return k.LastHour.failed() > 0 }),
		cmp.Compare(b.Backlog, a.Backlog), cmp.Compare(b.LastDay.ran(), a.LastDay.ran()), cmp.Compare(a.Name, b.Name))
}

// kinds returns the kinds of work in the order of compareKinds. whole is the API's unchanged list, for --json.
func (a *api) kinds(ctx context.Context) (kinds []kind, whole json.RawMessage, err error) {
	var answer struct{ Items json.RawMessage }
	if err := a.get(ctx, "/kinds", &answer); err != nil {
		return nil, nil, err
	}
	err = json.Unmarshal(answer.Items, &kinds)
	slices.SortFunc(kinds, compareKinds)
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

// requireKinds returns an error if name is set, but the cluster does not record kinds yet. It asks for the kind alone,
// because with a second filter the server would only answer that no job matches.
func (a *api) requireKinds(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	return explainOlderServer(a.get(ctx, "/jobs?"+url.Values{"kind": {name}, "limit": {"1"}}.Encode(), nil))
}

// kindsCommand lists the kinds of work.
func (c *command) kindsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "kinds", Short: "List the kinds of work, with their backlogs and durations",
		Long: `List the kinds of work: handlers, and hosts of webhooks. Those that need a look
come first.

  BACKLOG  runs that are due and have not started
  OLDEST   for how long the oldest of them has been due
  ENDS     when the backlog ends, at the pace of the last five minutes
  RATE     runs that have succeeded or failed in the last hour
  FAILED   the share of the failed ones
  TAKES    the median duration in the last hour, or in the last day
  WAS      that in the week before the last day
  BOOKED   runs for a later time
  ASLEEP   runs whose handlers sleep`,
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
			if err == nil && c.json {
				return c.printJSON(map[string]json.RawMessage{"items": whole})
			}
			return c.printTable(c.kindsTable(kinds), explainOlderServer(err), "no kind of work", false)
		},
	}
}

// kindsTable makes a table with a row for each kind. It leaves out the columns in which no kind has a value.
func (c *command) kindsTable(kinds []kind) *table {
	t := c.table([]string{"KIND"}, "KIND", "BACKLOG", "OLDEST", "ENDS", "RATE", "FAILED", "TAKES", "WAS", "BOOKED", "ASLEEP")
	for _, k := range kinds {
		var oldest, rate, failed cell
		if k.Backlog > 0 {
			oldest = cell{shortDuration(time.Since(k.Since)), yellowIf(k.isBehind())}
		}
		if hour := k.LastHour; hour.ran() > 0 {
			rate = cell{text: roughly(hour.ran()) + "/h"}
			failed = cell{percent(hour.failed(), hour.ran()), yellowIf(hour.failed() > 0)}
		}
		t.add(cell{text: k.Name}, cell{text: strconv.Itoa(k.Backlog)}, oldest, cell{text: k.endText()}, rate, failed,
			cell{medianText(k.lately()), yellowIf(k.gotSlower())}, cell{text: medianText(k.LastWeek)}, cell{text: roughly(k.Booked)}, cell{text: roughly(k.Sleeping)})
	}
	t.removeEmpty()
	return t
}

func yellowIf(needsLook bool) tone {
	if needsLook {
		return yellow
	}
	return plain
}

// endText says when the backlog of a kind ends, or why it does not.
func (k kind) endText() string {
	switch {
	case k.Backlog == 0:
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

func medianText(a activity) string {
	if a.Run.Count == 0 {
		return ""
	}
	return shortDuration(a.median())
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

// aboutKinds adds a finding for each kind that has got slower.
func (e *explanation) aboutKinds(kinds []kind) {
	slower := slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return !k.gotSlower() })
	for _, k := range slower[:min(len(slower), problemsShown)] {
		e.addFinding("slower", "chronos runs --kind "+shellWord(k.Name), "Kind %s has got slower: a run takes about %s, and took %s last week.",
			k.Name, medianText(k.lately()), medianText(k.LastWeek))
	}
	if others := len(slower) - problemsShown; others > 0 {
		e.addFinding("more-slower", "chronos kinds", "That is also true of %s.", plural(others, "other kind"))
	}
}
