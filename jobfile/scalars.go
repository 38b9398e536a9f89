package jobfile

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Templates and other programs quote numbers, write 16.0 for 16, and leave values empty. These readers accept each form
// that has only one meaning for its field.

// isEmpty reports whether a value says nothing. Some languages write an empty object as [].
func (v Value) isEmpty() bool {
	return v.Kind == Null || (v.Kind == String && v.word() == "") || (v.Kind == List && len(v.Items) == 0)
}

// isExplicitNull tells a null that a program has written from a gap, which an unset variable may have left in a template.
func (v Value) isExplicitNull() bool { return v.Kind == Null && v.Text != "" }

// word returns the text of a value in lower case, without the space around it.
func (v Value) word() string { return strings.ToLower(strings.TrimSpace(v.Text)) }

// optional returns a function that reads a value, unless it is empty. The field then keeps its default.
func optional(read func(located)) func(located) {
	return func(p located) {
		if !p.value.isEmpty() {
			read(p)
		}
	}
}

// asText returns a string, or a number or boolean as the file spells it.
func (p located) asText() string {
	switch v := p.value; {
	case v.Kind == Null:
	case v.Respelled:
		p.problem("is %s where a text is wanted; put it in quotes", v.Kind)
	case v.Kind == Number || v.Kind == Bool || p.expectKind(String):
		return v.Text
	}
	return ""
}

// text returns a function that reads a string into to.
func text[T ~string](to *T) func(located) {
	return func(p located) {
		*to = T(p.asText())
		p.decoder.memory.keep(len(*to))
	}
}

var truthOf = map[string]bool{"true": true, "yes": true, "on": true, "1": true, "false": false, "no": false, "off": false, "0": false}

func boolean(to *bool) func(located) {
	return optional(func(p located) {
		truth, known := truthOf[p.value.word()]
		if !known {
			p.problem("is %s where a boolean is wanted; write true or false", p.value.Kind)
		}
		*to = truth
	})
}

var (
	decimal   = regexp.MustCompile(`^[-+]?(0|[1-9][0-9]*)(\.[0-9]+)?(e[-+]?[0-9]+)?$`)
	thousands = regexp.MustCompile(`^[-+]?[1-9][0-9]{0,2}\.000$`)
)

// asNumber returns the digits of a number, which may be in quotes.
func (p located) asNumber() (digits string, ok bool) {
	digits = p.value.word()
	isQuoted := p.value.Kind == String && decimal.MatchString(digits)
	return digits, isQuoted || p.expectKind(Number)
}

// integer returns a function that reads a whole number into to.
func integer(to *int) func(located) {
	return optional(func(p located) {
		digits, ok := p.asNumber()
		if !ok {
			return
		}
		if thousands.MatchString(digits) {
			p.problem("is %s, whose point may separate thousands; write it without a point", digits)
			return
		}
		if *to, ok = wholeNumber(digits); !ok {
			p.problem("is %.40s where a whole number is wanted", digits)
		}
	})
}

// wholeNumber converts digits such as 16, 16.0 or 1e+06, without rounding.
func wholeNumber(digits string) (int, bool) {
	if n, err := strconv.Atoi(digits); err == nil {
		return n, true
	}
	if _, exponent, _ := strings.Cut(digits, "e"); len(digits) > 64 || len(exponent) > len("+006") { // it would take long
		return 0, false
	}
	exact, ok := new(big.Rat).SetString(digits)
	if !ok {
		return 0, false
	}
	n, err := strconv.Atoi(exact.RatString())
	return n, err == nil
}

// number returns a function that reads a number into to.
func number(to *float64) func(located) {
	return optional(func(p located) {
		digits, ok := p.asNumber()
		if !ok {
			return
		}
		n, err := strconv.ParseFloat(digits, 64)
		if err != nil {
			p.problem("is %.40s, which is too large", digits)
			return
		}
		*to = n
	})
}

// duration returns a function that reads a duration, such as "5m", into to.
func duration(to *time.Duration) func(located) {
	return optional(func(p located) {
		if p.value.Kind == Number {
			if n, ok := wholeNumber(p.value.word()); !ok || n != 0 {
				p.problem("has no unit; write it as a text, such as \"5m\" or \"1h30m\"")
			}
			return
		}
		if !p.expectKind(String) {
			return
		}
		d, err := ParseDuration(p.value.Text)
		if err != nil {
			p.problem("is %.40q, which is not a duration; write it like 90s, 5m, 1h30m or 2 days", p.value.Text)
			return
		}
		*to = d
	})
}

// oneOf returns a function that reads a text into to, and records a problem unless it is among all.
func oneOf[T ~string](to *T, all ...T) func(located) {
	return optional(func(p located) {
		if !p.expectKind(String) {
			return
		}
		*to = T(p.value.word())
		if !slices.Contains(all, *to) {
			p.problem("is %.40q; use one of %s", p.value.Text, strings.Trim(fmt.Sprint(all), "[]"))
		}
	})
}
