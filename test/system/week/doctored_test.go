package week

import (
	"slices"
	"testing"
	"time"
)

func second(n int64) time.Time { return time.Unix(1_800_000_000+n, 0) }

// goodWeek has Ann, who does nothing; Bob, who orders after the first step of his drip; and Cy, who leaves then.
func goodWeek() history {
	h := history{
		records: records{
			customers:     []customer{{1, "acme", "ann", "East", 0}, {2, "birch", "bob", "West", second(5).UnixMilli()}},
			orders:        []order{{7, 2, 1}, {8, 2, 2}},
			announcements: []announcement{{"acme", "sale", 2}, {"birch", "too early for Bob", 1}},
		},
		erased:    map[string]time.Time{"cy": second(6)},
		nines:     map[string]time.Time{"East": second(10), "West": second(9000)},
		incidents: []incident{{"an outage", second(20), second(30), []alarm{{[]string{"ChronosItemsFailed"}, "drip"}}}},
		alerts:    []alert{{"ChronosItemsFailed", "drip", "3 have failed", second(22), second(28)}},
		closed:    second(60),
	}
	for i, m := range [][3]string{
		{"ann", welcomeSubject}, {"bob", welcomeSubject}, {"cy", welcomeSubject},
		{"ann", dripSubjects[0]}, {"bob", dripSubjects[0]}, {"cy", dripSubjects[0]},
		{"ann", dripSubjects[1]}, {"bob", "Order 7 has shipped"}, {"bob", "Order 8 has shipped"},
		{"ann", dripSubjects[2]}, {"ann", digestSubject}, {"ann", newsSubject, "sale"},
	} {
		h.mails = append(h.mails, mail{m[0], m[1], m[2], second(int64(i))})
	}
	return h
}

func TestJudgeAcceptsGoodWeek(t *testing.T) {
	if v := judge(goodWeek()); len(v) > 0 {
		t.Errorf("%q", v)
	}
}

func TestJudgeSeesEachFault(t *testing.T) {
	lose := func(i int) func(*history) {
		return func(h *history) { h.mails = slices.Delete(h.mails, i, i+1) }
	}
	swap := func(i, j int) func(*history) {
		return func(h *history) { h.mails[i], h.mails[j] = h.mails[j], h.mails[i] }
	}
	send := func(to, subject, text string) func(*history) {
		return func(h *history) { h.mails = append(h.mails, mail{to, subject, text, second(50)}) }
	}
	const silent = "an outage has not raised {[ChronosItemsFailed] drip}"
	for _, c := range []struct {
		doctor func(*history)
		want   string
	}{
		{lose(1), `bob did not get "Welcome"`},
		{lose(8), `bob did not get "Order 8 has shipped"`},
		{lose(9), `ann did not get "Ten percent off"`},
		{lose(10), `ann did not get "Your digest"`},
		{lose(11), `ann did not get "News: sale"`},
		{send("ann", welcomeSubject, ""), `ann got "Welcome" 2 times`},
		{send("bob", newsSubject, "sale"), `bob got "News: sale", which is not for them`},
		{send("bob", dripSubjects[1], ""), `bob got "What others buy" after they had acted`},
		{send("bob", digestSubject, ""), `bob got the digest before 09:00 in their zone`},
		{send("cy", dripSubjects[1], ""), `cy got "What others buy" after their erasure`},
		{send("dee", welcomeSubject, ""), `dee got "Welcome", and is no customer`},
		{swap(6, 9), `ann got "Ten percent off" without the step before it`},
		{swap(7, 8), `order 8 of bob was confirmed before an earlier one`},
		{func(h *history) { h.orders[0].shipment = 3 }, `order 8 of bob was shipped before an earlier one`},
		{func(h *history) { h.orders[1].shipment = 0 }, `order 8 of bob is not shipped`},
		{func(h *history) { h.erased["ann"] = second(59) }, `ann is erased, and still in the database`},
		{func(h *history) { h.staleProducts = []string{"lamp"} }, `the search has an old description of lamp`},
		{func(h *history) { h.alerts[0].name = "ChronosLate" }, silent},
		{func(h *history) { h.alerts[0].kind = "signup" }, silent},
		{func(h *history) { h.alerts[0].raised = second(19) }, silent},
		{func(h *history) { h.alerts[0].raised = second(31) }, silent},
		{func(h *history) { h.alerts[0].cleared = time.Time{} }, `ChronosItemsFailed still fires: 3 have failed`},
	} {
		h := goodWeek()
		c.doctor(&h)
		if v := judge(h); !slices.Equal(v, verdict{c.want}) {
			t.Errorf("the judge says %q, want %q", v, c.want)
		}
	}
}
