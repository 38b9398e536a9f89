package main

import (
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"
)

// tone is the color of a cell.
type tone string

const (
	plain  tone = ""
	green  tone = "\x1b[32m"
	red    tone = "\x1b[31m"
	yellow tone = "\x1b[33m"
	faint  tone = "\x1b[2m"

	toneEnd = "\x1b[0m"
)

type cell struct {
	text string
	tone tone
}

// table collects rows, and aligns them when all are there.
type table struct {
	command     *command
	shrinkOrder []string // the columns that can be cut, in this order
	rows        [][]cell
	linesBelow  map[int][]string // lines below a row
}

// table returns an empty table with the given column titles. If the terminal is too narrow, the
// columns named in shrinkOrder are shortened, in that order. Callers name columns with IDs last,
// because users copy those.
func (c *command) table(shrinkOrder []string, titles ...string) *table {
	t := &table{command: c, shrinkOrder: shrinkOrder, linesBelow: map[int][]string{}}
	row := make([]cell, len(titles))
	for i, text := range titles {
		row[i] = cell{text, faint}
	}
	t.rows = append(t.rows, row)
	return t
}

// add adds a row. Its texts cannot control the terminal.
func (t *table) add(row ...cell) {
	for i := range row {
		row[i].text = escapeUnprintable(row[i].text)
	}
	t.rows = append(t.rows, row)
}

// remove removes the column with a title.
func (t *table) remove(title string) {
	column := t.column(title)
	for i := range t.rows {
		t.rows[i] = slices.Delete(t.rows[i], column, column+1)
	}
}

// removeEmpty removes the columns that have only a title, unless the table has no rows.
func (t *table) removeEmpty() {
	for column := len(t.rows[0]) - 1; column >= 0 && len(t.rows) > 1; column-- {
		if !slices.ContainsFunc(t.rows[1:], func(row []cell) bool { return row[column].text != "" }) {
			t.remove(t.rows[0][column].text)
		}
	}
}

// column returns the index of the column with a title, -1 if there is none.
func (t *table) column(title string) int {
	return slices.IndexFunc(t.rows[0], func(c cell) bool { return c.text == title })
}

// addBelow adds lines below the last row. They are not cut.
func (t *table) addBelow(lines []string) { t.linesBelow[len(t.rows)-1] = lines }

const (
	columnGap      = 2
	minColumnWidth = 10 // to which columns are cut
)

// widths returns the width of each column, which is that of its widest cell. If the table is wider
// than the terminal, it narrows the columns in t.shrinkOrder one by one, down to a minimum.
func (t *table) widths() []int {
	widths := make([]int, len(t.rows[0]))
	total := columnGap * (len(widths) - 1)
	for i := range widths {
		for _, row := range t.rows {
			widths[i] = max(widths[i], runewidth.StringWidth(row[i].text))
		}
		total += widths[i]
	}
	for _, title := range t.shrinkOrder {
		if i := t.column(title); i >= 0 && t.command.terminalWidth > 0 && total > t.command.terminalWidth && widths[i] > minColumnWidth {
			reduction := min(total-t.command.terminalWidth, widths[i]-minColumnWidth)
			widths[i] -= reduction
			total -= reduction
		}
	}
	return widths
}

// print writes the table.
func (t *table) print() error {
	widths := t.widths()
	var b strings.Builder
	for n, row := range t.rows {
		padding := 0 // written only before a text, so that no line ends in blanks
		for i, cell := range row {
			if cell.text == "" {
				padding += widths[i] + columnGap
				continue
			}
			text := cell.text
			if t.command.terminalWidth > 0 {
				text = shorten(text, widths[i])
			}
			b.WriteString(strings.Repeat(" ", padding))
			padding = widths[i] - runewidth.StringWidth(text) + columnGap
			b.WriteString(t.command.paint(cell.tone, text))
		}
		b.WriteByte('\n')
		for _, text := range t.linesBelow[n] {
			b.WriteString("  " + text + "\n")
		}
	}
	_, err := t.command.out.Write([]byte(b.String()))
	return err
}

// paint colors a text that is already escaped, if the terminal shows colors.
func (c *command) paint(t tone, text string) string {
	if !c.color || t == plain {
		return text
	}
	return string(t) + text + toneEnd
}
