package schedule

import (
	"regexp"
	"strings"
)

// Jenkins writes cron('H 4 * * 1-5'). Its five fields have no names and no special days, and all of
// them have to match. It compares them with the wall clock once a minute.

// jenkinsMacros are spread by a hash, unlike those of cron.
var jenkinsMacros = map[string]string{
	"@hourly": "H * * * *", "@daily": "H H * * *", "@midnight": "H H(0-2) * * *", "@weekly": "H H * * H",
	"@monthly": "H H H * *", "@yearly": "H H H H *", "@annually": "H H H H *",
}

var jenkinsItem = regexp.MustCompile(`^(\d+|(\*|\d+-\d+|H|H\(\d+-\d+\))(/\d+)?)$`)

// readJenkins reads the trigger of a Jenkinsfile. ok is false if the text is not one.
func readJenkins(s *Spec, src *source, text string) (ok bool, err error) {
	argument, _ := cutCall(text, "cron")
	n := len(argument)
	if n < 2 || (argument[0] != '"' && argument[0] != '\'') || argument[n-1] != argument[0] {
		return false, nil
	}
	s.Expr = plainExpr(argument[1 : n-1])
	if macro, known := jenkinsMacros[s.Expr]; known {
		s.Expr = macro
	}
	fields := strings.Fields(s.Expr)
	if len(fields) != 5 {
		src.refuse("cron('…')", "has "+plural(len(fields), "field")+", and Jenkins has 5", "Amazon EventBridge writes cron(0 10 * * ? *) without quotes; others need no cron(…)")
		return true, nil
	}
	for i, list := range fields {
		f := minute + field(i)
		items := strings.Split(list, ",")
		for j, item := range items {
			if !jenkinsItem.MatchString(item) || f.wraps(item) {
				src.refuseItem("Jenkins", f, item, *s)
				return true, nil
			}
			if item[0] == 'H' {
				items[j] = strings.TrimSuffix(item, "/1") // Jenkins takes it for no step, and picks one value
			}
		}
		fields[i] = strings.Join(items, ",")
	}
	s.Expr = strings.Join(fields, " ")
	s.AndDays = !countsAsStar(fields[monthday-minute]) && !countsAsStar(fields[weekday-minute])
	src.clock = clockRules{GapSkip, RepeatBoth}
	return true, nil
}
