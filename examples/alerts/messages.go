package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

const (
	shownFailures = 20  // in a message; the rest is a number
	shownError    = 150 // characters: Teams refuses messages over 28 KB
)

// failures are the executions that a message reports.
type failures struct {
	total int
	first []chronos.Parent
}

// readFailures counts the failed executions that caused the current one, and keeps the first few.
func readFailures(ctx context.Context) (f failures, err error) {
	for p, err := range chronos.Parents(ctx) {
		if err != nil {
			return f, err
		}
		if f.total++; f.total <= shownFailures {
			f.first = append(f.first, p)
		}
	}
	return f, nil
}

func (f failures) title() string { return fmt.Sprintf("%d failed", f.total) }

// lines has a line for each failure.
func (f failures) lines() []string {
	var out []string
	for _, p := range f.first {
		out = append(out, p.Job+": "+shorten(p.Error))
	}
	if rest := f.total - len(f.first); rest > 0 {
		out = append(out, fmt.Sprintf("and %d more", rest))
	}
	return out
}

func shorten(text string) string {
	if r := []rune(text); len(r) > shownError {
		return string(r[:shownError]) + "…"
	}
	return text
}

type object map[string]any

// slack returns the body for an incoming webhook of Slack, which reads &, < and > as markup.
func slack(f failures) any {
	text := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(strings.Join(f.lines(), "\n"))
	return object{"text": "*" + f.title() + "*\n" + text}
}

// teams returns the body for a workflow of Microsoft Teams that begins with "When a Teams webhook
// request is received": an Adaptive Card. Teams reads a TextBlock as Markdown, so an error that quotes a
// stranger's input could show a link there. A TextRun is plain text.
func teams(f failures) any {
	body := []object{{"type": "TextBlock", "text": f.title(), "weight": "Bolder", "wrap": true}}
	for _, line := range f.lines() {
		body = append(body, object{"type": "RichTextBlock", "spacing": "None", "inlines": []object{{"type": "TextRun", "text": line}}})
	}
	return object{"type": "message", "attachments": []object{{
		"contentType": "application/vnd.microsoft.card.adaptive",
		"content": object{
			"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.4", "body": body,
		},
	}}}
}

// alertmanager returns the body for POST /api/v2/alerts of Alertmanager. A job that fails again is the
// same alert, because the labels are the same. It ends a day after the last failure. For alerts that
// end with the next success, use the rules in prometheus/alerts-basic.yml.
func alertmanager(f failures) any {
	alerts := []object{}
	for _, p := range f.first {
		alerts = append(alerts, object{
			"labels":      map[string]string{"alertname": "JobFailed", "job_id": p.Job},
			"annotations": map[string]string{"summary": shorten(p.Error)},
			"endsAt":      time.Now().Add(24 * time.Hour).UTC().Format(time.RFC3339),
		})
	}
	if rest := f.total - len(f.first); rest > 0 {
		alerts = append(alerts, object{
			"labels":      map[string]string{"alertname": "MoreJobsFailed"},
			"annotations": map[string]string{"summary": fmt.Sprintf("and %d more", rest)},
		})
	}
	return alerts
}
