package main

import (
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"
)

// tone is the color of a cell.
type tone string

const (
	plain tone = ""
	good  tone = "\x1b[32m"
	bad   tone = "\x1b[31m"
	warns tone = "\x1b[33m"
	faint tone = "\x1b[2m"

	toneEnd = "\x1b[0m"
)

type cell struct {
	text string
	tone tone
}

// table collects rows, and aligns them when all are there.
type table struct {
	c     *command
	cut   []int // the columns that can be cut, in this order
	rows  [][]cell
	below map[int][]string // lines below a row
}

// table returns a table with the column titles in head. If the terminal is too narrow, the columns
// named in cutOrder are shortened, in that order. What people copy, such as an ID, belongs last.
func (c *command) table(cutOrder []string, head ...string) *table {
	t := &table{c: c, below: map[int][]string{}}
	for _, name := range cutOrder {
		t.cut = append(t.cut, slices.Index(head, name))
	}
	row := make([]cell, len(head))
	for i, text := range head {
		row[i] = cell{text, faint}
	}
	t.rows = append(t.rows, row)
	return t
}

// add adds a row. Its texts cannot control the terminal.
func (t *table) add(row ...cell) {
	for i := range row {
		row[i].text = clean(row[i].text)
	}
	t.rows = append(t.rows, row)
}

// addBelow adds lines below the last row. They are not cut.
func (t *table) addBelow(lines []string) { t.below[len(t.rows)-1] = lines }

const (
	columnGap = 2
	narrowest = 10 // to which columns are cut
)

// widths returns the width of each column. On a terminal, columns are cut until a row fits into a
// line.
func (t *table) widths() []int {
	out := make([]int, len(t.rows[0]))
	total := columnGap * (len(out) - 1)
	for i := range out {
		for _, row := range t.rows {
			out[i] = max(out[i], runewidth.StringWidth(row[i].text))
		}
		total += out[i]
	}
	for _, i := range t.cut {
		if t.c.width > 0 && total > t.c.width && out[i] > narrowest {
			less := min(total-t.c.width, out[i]-narrowest)
			out[i] -= less
			total -= less
		}
	}
	return out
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
			if t.c.width > 0 {
				text = shorten(text, widths[i])
			}
			b.WriteString(strings.Repeat(" ", padding))
			padding = widths[i] - runewidth.StringWidth(text) + columnGap
			b.WriteString(t.c.paint(cell.tone, text))
		}
		b.WriteByte('\n')
		for _, text := range t.below[n] {
			b.WriteString("  " + text + "\n")
		}
	}
	_, err := t.c.out.Write([]byte(b.String()))
	return err
}

// paint colors a text that is clean, if the terminal shows colors.
func (c *command) paint(t tone, text string) string {
	if !c.color || t == plain {
		return text
	}
	return string(t) + text + toneEnd
}
