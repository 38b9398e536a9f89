package schedule

import (
	"strings"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// maxNot limits the expressions that may be left out, because there is a table
// of all their combinations.
const maxNot = 6

// AsNot returns the expression of s as an item of Spec.Not.
func (s Spec) AsNot() string {
	if s.AndDays {
		return "& " + s.Expr
	}
	return s.Expr
}

// cutAndDaysMark takes off the mark of an expression whose day fields must both match.
func cutAndDaysMark(item string) (expr string, and bool) {
	item, _ = trim(item, 0)
	return strings.CutPrefix(item, "& ")
}

// compileNot compiles the option not=, a list of cron expressions joined by "+" at whose times the
// rule is not due. An expression without a seconds field excludes whole minutes.
func compileNot(s Spec) (exclusions []*cronMasks, err error) {
	if s.Not == "" {
		return nil, nil
	}
	items := strings.Split(s.Not, "+")
	if len(items) > maxNot {
		return nil, &Error{"not", "leaves out more than 6 expressions", "join some of them: lists and ranges in one expression", noPos, ""}
	}
	for _, item := range items {
		expr, andDays := cutAndDaysMark(item)
		parsed, err := parseExpression(Spec{Expr: expr, Seed: s.Seed})
		if err != nil {
			return nil, withText(err, "not: ", expr)
		}
		masks, err := compileMasks(&parsed, Spec{AndDays: andDays})
		if err != nil {
			return nil, withText(err, "not: ", expr)
		}
		if !parsed.hasSeconds {
			masks.seconds = 1<<60 - 1 // the bits of all 60 seconds
		}
		exclusions = append(exclusions, masks)
	}
	return exclusions, nil
}

// parseDays reads the list of days in a field of a Spec, such as "except".
func parseDays(field, text string) (*civil.Days, error) {
	set, problem := civil.ParseDays(text)
	if problem != nil {
		return nil, &Error{field, problem.Reason, problem.Hint, noPos, ""}
	}
	return set, nil
}
