package schedule

import "time"

// setBounds sets from when and until when a rule is due. A Spec has these as times, or as days,
// which begin and end in the zone of the rule.
func (r *rule) setBounds(s Spec) error {
	if s.FirstDay != "" && !s.From.IsZero() || s.LastDay != "" && !s.Until.IsZero() {
		return &Error{"from, until", "is given as a day and as a time", "keep one", -1, ""}
	}
	if !s.From.IsZero() {
		r.from = s.From.UnixNano()
	}
	if !s.Until.IsZero() {
		r.until = s.Until.UnixNano()
	}
	if s.FirstDay != "" {
		day, err := parseDate("from", s.FirstDay)
		if err != nil {
			return err
		}
		r.from = max(0, beginOf(day, r.zone)) * int64(time.Second)
	}
	if s.LastDay != "" {
		day, err := parseDate("until", s.LastDay)
		if err != nil {
			return err
		}
		if next := beginOf(day+1, r.zone); next <= lastSecond {
			r.until = next*int64(time.Second) - 1
		}
	}
	if r.until < r.from {
		return &Error{"until", "is before from", "swap them, or leave one out", -1, ""}
	}
	return nil
}

// beginOf returns the first second of which the zone's clock shows the day, or a later
// one if the zone leaves the day out.
func beginOf(day int64, zone *time.Location) int64 {
	t := day*daySeconds - margin/2
	for {
		p := periodAt(zone, t)
		if begin := max(t, day*daySeconds-p.offset); begin < p.end {
			return begin
		}
		t = p.end
	}
}
