package store

import "testing"

// GroupScheduleWithEnd reads the numbers of two fields by itself.
func TestGroupScheduleWithEnd(t *testing.T) {
	const endless, ending = "@daily", "@daily; until=2030-01-01"
	tx := open(t, Options{InMemory: true}).Begin()
	defer tx.Discard()
	for name, c := range map[string]struct {
		record *GroupSchedule
		want   bool
	}{
		"no end":       {&GroupSchedule{Timing: &Timing{Schedule: endless}}, false},
		"a former end": {&GroupSchedule{Timing: &Timing{Schedule: endless}, Former: []*Timing{{Schedule: ending}}}, false},
		"an end":       {&GroupSchedule{Timing: &Timing{Schedule: ending}}, true},
		"a lapse":      {&GroupSchedule{Timing: &Timing{Schedule: endless}, Lapses: []*Lapse{{After: 1}}}, true},
	} {
		c.record.State = &Schedule{}
		if err := tx.PutGroupSchedule("job", name, c.record); err != nil {
			t.Fatal(err)
		}
		if g, err := tx.GroupScheduleWithEnd("job", name); (g != nil) != c.want || err != nil {
			t.Errorf("%s: %v, %v", name, g, err)
		}
	}
}
