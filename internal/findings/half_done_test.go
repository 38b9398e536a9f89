package findings

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/ledger/scheduleend"
	"github.com/chronos-go/chronos/store"
)

func (s *state) steps(list ...*store.Step) *store.Checkpoint {
	data, err := proto.Marshal(&store.Steps{List: list})
	s.must(err)
	return &store.Checkpoint{Format: store.FormatSteps, Data: data}
}

func (b batch) endByUntil() batch {
	return b.end(store.Status_STATUS_CANCELED, 0).set(func(x *store.Execution) { x.Error = scheduleend.Mark })
}

func TestHalfDoneRuns(t *testing.T) {
	const dropped = "dropped job (warning)"
	charge := &store.Step{Name: "charge"}
	ended := func(s *state) *jobState { return s.job("job", &def{Schedule: endedAt(-hour)}) }
	rule(t, "a run that Until has ended after a step is reported for seven days", func(s *state) {
		x := ended(s).run(0).save(s.steps(charge)).endByUntil()
		s.want(hour, dropped).began(0).names(x).says("Schedule.Until has ended a run of job job").
			advises("chronos redrive " + x.id()).advises("reported until 2030-01-17")
		s.wantChange(7*day, dropped, "")
	})
	rule(t, "so is one that has failed", func(s *state) {
		ended(s).run(0).save(s.steps(charge)).fail(0)
		s.want(hour, dropped).says("failed after a stored step")
		s.wantChange(7*day, dropped, "")
	})
	rule(t, "so is that of a customer", func(s *state) {
		j := s.queue()
		j.customer("ann").run(0).save(s.steps(charge)).fail(0)
		j.schedules["ann"].Timing.Until = nanos(-hour)
		s.want(hour, "dropped job ann (warning)")
	})
	for name, build := range map[string]func(*state){
		"it has stored nothing": func(s *state) { ended(s).run(0).endByUntil() },
		"it has only slept":     func(s *state) { ended(s).run(0).save(s.steps(&store.Step{Name: "rest", Until: 1})).endByUntil() },
		"a person has ended it": func(s *state) { ended(s).run(0).save(s.steps(charge)).end(store.Status_STATUS_CANCELED, 0) },
		"a later run has run":   func(s *state) { s.scheduled().run(0).save(s.steps(charge)).fail(0); s.jobs[0].run(minute).succeed(0) },
		"it is a replaced item": func(s *state) { ended(s).item(0).save(s.steps(charge)).fail(0)[0].Superseded = true },
		"it has been dismissed": func(s *state) { s.unindexed = true; ended(s).run(0).save(s.steps(charge)).fail(0).dismiss() },
	} {
		rule(t, "no run is half done if "+name, func(s *state) {
			build(s)
			s.want(hour, "")
		})
	}
	rule(t, "so is a due time of a backfill", func(s *state) {
		ended(s).add(store.Origin_ORIGIN_BACKFILL, 0).save(s.steps(charge)).endByUntil()
		s.want(hour, dropped)
	})
	rule(t, "many canceled runs may hide further ones, but no other trouble", func(s *state) {
		j := ended(s)
		for i := range 6 {
			j.run(seconds(i)).save(s.steps(charge)).endByUntil()
		}
		for i := range 4_000 {
			j.run(-seconds(i+1)).end(store.Status_STATUS_CANCELED, 0)
		}
		if s.want(hour, dropped).says("At least 6 runs"); s.lookAt(hour).isCut {
			s.t.Error("the other counts seem too low")
		}
	})
	rule(t, "five have a finding each, and six have one together", func(s *state) {
		j := s.queue()
		add := func(at time.Duration) batch { return j.customer("ann").run(at).save(s.steps(charge)) }
		const one = "dropped job ann (warning)"
		for i := range 5 {
			add(time.Duration(i) * minute).endByUntil()
		}
		s.want(hour, one+", "+one+", "+one+", "+one+", "+one)
		s.change(func() { add(5 * minute).endByUntil() })
		s.want(hour, dropped).says("6 runs of job job").omits("At least").advises("chronos runs job --status canceled --error-part Schedule.Until")
		s.change(func() {
			add(6 * minute).fail(0)
			j.schedules["ann"].Timing.Until = nanos(-hour)
			j.item(10 * minute).skip()
		})
		s.want(hour, dropped+", "+dropped).says("7 runs").advises("--status canceled --status failed")
	})
}
