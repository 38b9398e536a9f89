package schedule

import (
	"fmt"
	"strings"
	"time"
)

// fromPhrase turns a few words, such as "every Monday at 5pm", into an expression. It returns ""
// unless it knows each word and there is exactly one time of day.
func fromPhrase(text string) string {
	var clock, before string
	var days []string
	for word := range strings.FieldsSeq(strings.ToLower(strings.ReplaceAll(text, ",", " "))) {
		switch strings.TrimSuffix(strings.TrimPrefix(word, "@"), "s") {
		case "every", "each", "at", "on", "and", "day", "daily":
			before = word
			continue
		case "weekday":
			days = append(days, "MON-FRI")
			continue
		case "weekend":
			days = append(days, "SAT", "SUN")
			continue
		}
		if name := shortName(weekday, strings.TrimSuffix(word, "s")); name != "" {
			days = append(days, name)
			continue
		}
		at := clockTime(word)
		if _, bare := number(word); at == "" || clock != "" || bare && before != "at" {
			return ""
		}
		clock = at
	}
	if clock == "" {
		return ""
	}
	if len(days) == 0 {
		days = []string{"*"}
	}
	return clock + " * * " + strings.Join(days, ",")
}

// clockTime returns minute and hour of a time such as 17:00, 5pm or noon.
func clockTime(word string) string {
	switch word {
	case "noon":
		return "0 12"
	case "midnight":
		return "0 0"
	}
	for _, layout := range []string{"15:04", "3:04pm", "3pm", "15"} {
		if at, err := time.Parse(layout, word); err == nil {
			return fmt.Sprintf("%d %d", at.Minute(), at.Hour())
		}
	}
	return ""
}

// zoneFirst moves a time zone from the end of an expression to its beginning.
func zoneFirst(text string) string {
	fields := strings.Fields(text)
	last := len(fields) - 1
	if last < 5 && !(last == 1 && fields[0][0] == '@') || !strings.Contains(fields[last], "/") && fields[last] != "UTC" || strings.HasPrefix(fields[last], "*") {
		return ""
	}
	if _, err := time.LoadLocation(fields[last]); err != nil {
		return ""
	}
	return "CRON_TZ=" + fields[last] + " " + strings.Join(fields[:last], " ")
}
