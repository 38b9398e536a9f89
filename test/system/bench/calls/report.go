package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"
)

// report prints all rows, and then the ten calls that are slowest on the last state, each in its slowest interface.
func report(out io.Writer, sizes []int, rows []*row) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	printRows(w, "Milliseconds of processor time (elapsed)", sizes, rows)
	slowest := slices.SortedStableFunc(slices.Values(rows), func(a, b *row) int { return cmp.Compare(b.last().processor, a.last().processor) })
	listed := map[string]bool{}
	slowest = slices.DeleteFunc(slowest, func(r *row) bool {
		again := listed[r.call.name]
		listed[r.call.name] = true
		return again
	})
	printRows(w, "\nThe ten slowest", sizes, slowest[:min(10, len(slowest))])
	return w.Flush()
}

func printRows(w io.Writer, title string, sizes []int, rows []*row) {
	fmt.Fprint(w, title)
	for _, size := range sizes {
		fmt.Fprintf(w, "\t%d", size)
	}
	fmt.Fprintln(w, "\tgrowth")
	for _, r := range rows {
		fmt.Fprint(w, r)
		for _, c := range r.costs {
			fmt.Fprintf(w, "\t%s (%s)", milliseconds(c.processor), milliseconds(c.elapsed))
		}
		fmt.Fprintf(w, "\t%s\n", r.growth(sizes))
	}
}

func (r *row) last() cost { return r.costs[len(r.costs)-1] }

// growth compares the processor times on the last two states. It marks a call that has grown far more than its work.
func (r *row) growth(sizes []int) string {
	n := len(sizes)
	if n < 2 || r.costs[n-2].processor == 0 {
		return ""
	}
	growth := float64(r.last().processor) / float64(r.costs[n-2].processor)
	expected := 3.0
	if r.call.grows {
		expected = 2 * float64(sizes[n-1]) / float64(sizes[n-2])
	}
	if growth > expected && r.last().processor > time.Millisecond {
		return fmt.Sprintf("%.1f ×, more than its work", growth)
	}
	return fmt.Sprintf("%.1f ×", growth)
}

func milliseconds(d time.Duration) string {
	if d < 10*time.Millisecond {
		return fmt.Sprintf("%.2f", d.Seconds()*1000)
	}
	return fmt.Sprint(d.Milliseconds())
}
