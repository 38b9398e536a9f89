package jobfile

import (
	"maps"
	"strings"
	"time"
)

// setting splits a line of the form NAME = value, with or without quotes. It returns false if what
// precedes the = looks like time fields, as in "0 * * * * run --mode=fast".
func setting(line string) (name, value string, ok bool) {
	name, value, ok = strings.Cut(line, "=")
	name = unquote(strings.Trim(name, " \t"))
	if !ok || name == "" || strings.ContainsAny(name, " \t*@/,") || name[0] >= '0' && name[0] <= '9' {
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

// notCarried lists the settings for cron itself, with what Chronos offers instead.
var notCarried = map[string]string{
	"MAILTO":                    "the error and the output of each execution are in the ledger, and Events and the metrics tell of failures",
	"MAILFROM":                  "no mail is sent",
	"CONTENT_TYPE":              "no mail is sent",
	"CONTENT_TRANSFER_ENCODING": "no mail is sent",
	"RANDOM_DELAY":              "Schedule.Jitter spreads starts",
	"START_HOURS_RANGE":         "say the hours in the schedule",
	"LOGNAME":                   "the process runs as the user that it has",
	"USER":                      "the process runs as the user that it has",
}

// applySetting applies a setting, such as PATH or CRON_TZ, to the lines below it.
func (c *crontab) applySetting(name, value string) {
	switch instead, onlyForCron := notCarried[name]; {
	case name == "CRON_TZ":
		zone, err := time.LoadLocation(value)
		if err != nil || value == "" || value == "Local" {
			c.problem("CRON_TZ=%.60q is not a time zone that is known here; use an IANA name such as Europe/Berlin", value)
			return
		}
		c.zone = zone
	case onlyForCron:
		c.note("%s is not carried over: %s", name, instead)
	case c.options.CommandIsHandler:
		c.note("%s is not carried over: handlers have the environment of the process", name)
	default:
		if name == "TZ" {
			c.note("TZ is passed on to the commands; it does not move their times (in some crons it does: CRON_TZ is honoured)")
		}
		c.setVariable(name, value)
	}
}

// setVariable sets a variable for the lines below. Those above keep theirs.
func (c *crontab) setVariable(name, value string) {
	if c.envShared {
		c.env, c.envShared = maps.Clone(c.env), false
	}
	old, known := c.env[name]
	if !known {
		c.envSize += len(name) + envOverhead
	}
	c.envSize += len(value) - len(old)
	c.env[name] = value
}
