package jobfile

import (
	"maps"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// setting splits a line of the form NAME = value, with or without quotes. It returns false if what
// precedes the = looks like time fields, as in "0 * * * * run --mode=fast".
func setting(line string) (name, value string, ok bool) {
	name, value, ok = strings.Cut(line, "=")
	name = unquote(strings.Trim(name, " \t"))
	if !ok || name == "" || strings.ContainsAny(name, " \t*@/,") || (name[0] >= '0' && name[0] <= '9') {
		return "", "", false
	}
	return name, unquote(strings.Trim(value, " \t")), true
}

func unquote(s string) string {
	if n := len(s); n >= 2 && (s[0] == '"' || s[0] == '\'') && s[n-1] == s[0] {
		return s[1 : n-1]
	}
	return s
}

// cronOnlySettings lists the settings for cron itself, with what Chronos offers instead.
var cronOnlySettings = map[string]string{
	"MAILTO":                    "the error and the output of each execution are in the ledger, and Events and the metrics tell of failures",
	"MAILFROM":                  "no mail is sent",
	"CONTENT_TYPE":              "no mail is sent",
	"CONTENT_TRANSFER_ENCODING": "no mail is sent",
	"RANDOM_DELAY":              "Schedule.Jitter spreads starts",
	"START_HOURS_RANGE":         "say the hours in the schedule",
	"LOGNAME":                   "the process runs as the user that it has",
	"USER":                      "the process runs as the user that it has",
}

// applySetting applies a NAME=value line of a crontab to the lines below it. CRON_TZ sets their time
// zone, and most other names become environment variables. Settings for cron itself, such as MAILTO,
// only cause a note for the user.
func (c *crontab) applySetting(name, value string) {
	switch alternative, onlyForCron := cronOnlySettings[name]; {
	case name == "CRON_TZ":
		if wrong := civil.Misspelled(value); wrong != nil {
			c.problem("CRON_TZ=%s; %s", wrong.Reason, wrong.Hint)
			return
		}
		zone, err := time.LoadLocation(value)
		if err != nil || value == "" || value == "Local" {
			c.problem("CRON_TZ=%.60q is not a time zone that is known here; use an IANA name such as Europe/Berlin", value)
			return
		}
		if value != c.options.Zone.String() {
			c.note("only cronie knows CRON_TZ: Debian's cron and BusyBox run the lines below in the machine's zone, and their jobs run in %s", value)
		}
		c.zone = zone
	case onlyForCron:
		c.note("%s is not carried over: %s", name, alternative)
	case c.options.CommandIsHandler: // commands name Go handlers, and start no process
		c.note("%.60s is not carried over: handlers have the environment of the process", name)
	default:
		if name == "TZ" {
			c.note("TZ is passed on to the commands; it does not move their times (in some crons it does: CRON_TZ is honoured)")
		} else if name != "SHELL" && name != "PATH" && !c.notedVariables {
			c.notedVariables = true
			c.note("the jobs get %.60s and the other variables, as with Debian's cron and cronie; BusyBox passes on only SHELL and PATH", name)
		}
		c.setVariable(name, value)
	}
}

// setVariable sets an environment variable for the crontab lines below. If lines above share the
// map, it clones the map first, so that they keep their values. It also updates the estimate of the
// memory that the variables take.
func (c *crontab) setVariable(name, value string) {
	if c.envShared {
		c.env = maps.Clone(c.env)
		c.envShared = false
	}
	old, known := c.env[name]
	if !known {
		c.envBytes += len(name) + envOverhead
	}
	c.envBytes += len(value) - len(old)
	c.env[name] = value
}
