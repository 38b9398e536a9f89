package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// TestAlerts: each service learns of each failure once, in far fewer messages than there are failures,
// and each message has the format that the service documents.
func TestAlerts(t *testing.T) {
	var out bytes.Buffer
	if err := show(t.Context(), &out); err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	messages := map[string]int{}
	reported := map[string]string{}
	for line := range strings.Lines(out.String()) {
		path, body, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		messages[path]++
		reported[path] += body
		if check := formats[path]; check == nil {
			t.Errorf("a message to %s", path)
		} else if err := check([]byte(body)); err != nil {
			t.Errorf("%s: %v\n%s", path, err, body)
		}
	}
	for _, to := range services() {
		for i := range invoices {
			if n := strings.Count(reported[to.path], fmt.Sprintf("invoice-%02d", i+1)); n != 1 {
				t.Errorf("%s: invoice %d is reported %d times", to.path, i+1, n)
			}
		}
		if n := messages[to.path]; n == 0 || n > invoices/2 {
			t.Errorf("%s: %d messages about %d failures", to.path, n, invoices)
		}
	}
}

func TestURLsAreSecret(t *testing.T) {
	for _, job := range jobs("https://hidden.example") {
		if w := job.Webhook; w != nil && strings.Contains(fmt.Sprint(w), "hidden") {
			t.Errorf("%s shows its URL: %v", job.ID, w)
		}
	}
}

// Many failures with long errors fit into a message, and markup in an error is text.
func TestLongMessages(t *testing.T) {
	f := failures{total: 5000}
	for range shownFailures {
		f.first = append(f.first, chronos.Parent{Job: strings.Repeat("j", 128), Error: "<!channel> & " + strings.Repeat("ü", 10_000)})
	}
	for _, to := range services() {
		body, err := json.Marshal(to.body(f))
		if err != nil {
			t.Fatal(err)
		}
		if err := formats[to.path](body); err != nil {
			t.Errorf("%s: %v", to.path, err)
		}
		if !strings.Contains(string(body), "and 4980 more") {
			t.Errorf("%s does not say how many there are", to.path)
		}
	}
	if text := slack(f).(object)["text"].(string); strings.Contains(text, "<") || !strings.Contains(text, "&lt;!channel&gt; &amp; ü") {
		t.Errorf("markup is left: %.100s", text)
	}
}

// formats check a message as the documentation of its service describes it. They refuse fields that
// it does not have.
var formats = map[string]func([]byte) error{
	"/heartbeat": func([]byte) error { return nil }, // any request counts
	"/slack": func(b []byte) error {
		var m struct {
			Text string `json:"text"`
		}
		if err := decode(b, &m); err != nil {
			return err
		}
		if n := len([]rune(m.Text)); n == 0 || n > 40_000 {
			return fmt.Errorf("text has %d characters", n)
		}
		return nil
	},
	"/teams": func(b []byte) error {
		var m struct {
			Type        string `json:"type"`
			Attachments []struct {
				ContentType string `json:"contentType"`
				Content     struct {
					Schema  string `json:"$schema"`
					Type    string `json:"type"`
					Version string `json:"version"`
					Body    []struct {
						Type    string `json:"type"`
						Text    string `json:"text"`
						Weight  string `json:"weight"`
						Spacing string `json:"spacing"`
						Wrap    bool   `json:"wrap"`
						Inlines []struct {
							Type string `json:"type"`
							Text string `json:"text"`
						} `json:"inlines"`
					} `json:"body"`
				} `json:"content"`
			} `json:"attachments"`
		}
		if err := decode(b, &m); err != nil {
			return err
		}
		if len(b) > 28_000 || m.Type != "message" || len(m.Attachments) != 1 {
			return fmt.Errorf("%d bytes, type %q, %d attachments", len(b), m.Type, len(m.Attachments))
		}
		card := m.Attachments[0]
		if card.ContentType != "application/vnd.microsoft.card.adaptive" || card.Content.Type != "AdaptiveCard" || card.Content.Version != "1.4" || len(card.Content.Body) < 2 {
			return fmt.Errorf("no card: %+v", card)
		}
		if title := card.Content.Body[0]; title.Type != "TextBlock" || title.Text == "" {
			return fmt.Errorf("no title: %+v", title)
		}
		for _, block := range card.Content.Body[1:] { // of all elements, only a TextRun is not Markdown
			if block.Type != "RichTextBlock" || len(block.Inlines) != 1 || block.Inlines[0].Type != "TextRun" || block.Inlines[0].Text == "" {
				return fmt.Errorf("no plain text: %+v", block)
			}
		}
		return nil
	},
	"/api/v2/alerts": func(b []byte) error {
		var alerts []struct {
			Labels       map[string]string `json:"labels"`
			Annotations  map[string]string `json:"annotations"`
			StartsAt     time.Time         `json:"startsAt"`
			EndsAt       time.Time         `json:"endsAt"`
			GeneratorURL string            `json:"generatorURL"`
		}
		if err := decode(b, &alerts); err != nil {
			return err
		}
		for _, a := range alerts {
			if a.Labels["alertname"] == "" || a.Annotations["summary"] == "" || !a.EndsAt.IsZero() && !a.EndsAt.After(time.Now()) {
				return fmt.Errorf("not an alert: %+v", a)
			}
		}
		return nil
	},
}

func decode(b []byte, to any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode(to)
}
