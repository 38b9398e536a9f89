package week

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// verdict is a list of complaints.
type verdict []string

func (v *verdict) add(format string, args ...any) { *v = append(*v, fmt.Sprintf(format, args...)) }

// judge returns what is wrong with a week that is over.
func judge(h history) (v verdict) {
	inboxes := map[string][]mail{}
	for _, m := range h.mails {
		inboxes[m.To] = append(inboxes[m.To], m)
	}
	orders := map[int64][]order{}
	for _, o := range h.orders {
		orders[o.customer] = append(orders[o.customer], o)
	}
	for _, c := range h.customers {
		if _, erased := h.erased[c.email]; erased {
			v.add("%s is erased, and still in the database", c.email)
		}
		v.inbox(c, inboxes[c.email], h.expectedMails(c, inboxes[c.email], orders[c.id]))
		v.drip(c, inboxes[c.email])
		v.sequence(c, inboxes[c.email], orders[c.id])
		v.digestTime(c, inboxes[c.email], h.nines[c.zone])
		delete(inboxes, c.email)
	}
	for _, address := range slices.Sorted(maps.Keys(inboxes)) {
		v.formerCustomer(inboxes[address], h.erased[address])
	}
	for _, name := range h.staleProducts {
		v.add("the search has an old description of %s", name)
	}
	v.alerts(h.incidents, h.alerts)
	return v
}

// expectedMails returns the names of the mails that a customer may get, each with whether they must.
func (h history) expectedMails(c customer, inbox []mail, orders []order) map[string]bool {
	owed := map[string]bool{welcomeSubject: true}
	for _, subject := range dripSubjects {
		owed[subject] = c.acted == 0
	}
	for _, o := range orders {
		owed[fmt.Sprintf(orderSubject, o.id)] = true
	}
	for _, a := range h.announcements {
		if a.tenant == c.tenant && c.id <= a.lastCustomer {
			owed[mail{Subject: newsSubject, Text: a.text}.name()] = true
		}
	}
	// The shop books the digest before it sends the welcome mail.
	nine, welcome := h.nines[c.zone], position(inbox, welcomeSubject)
	owed[digestSubject] = nine.Before(h.closed) && welcome >= 0 && inbox[welcome].arrived.Before(nine)
	return owed
}

func position(inbox []mail, name string) int {
	return slices.IndexFunc(inbox, func(m mail) bool { return m.name() == name })
}

// inbox checks that a customer has each mail once, and no other.
func (v *verdict) inbox(c customer, inbox []mail, expected map[string]bool) {
	got := map[string]int{}
	for _, m := range inbox {
		got[m.name()]++
		if _, ok := expected[m.name()]; !ok {
			v.add("%s got %q, which is not for them", c.email, m.name())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(expected)) {
		if got[name] > 1 {
			v.add("%s got %q %d times", c.email, name, got[name])
		} else if got[name] == 0 && expected[name] {
			v.add("%s did not get %q", c.email, name)
		}
	}
}

// drip checks that the steps come in order, and end when the customer acts.
func (v *verdict) drip(c customer, inbox []mail) {
	for step, subject := range dripSubjects {
		at := position(inbox, subject)
		if at < 0 {
			continue
		}
		if step > 0 && position(inbox[:at], dripSubjects[step-1]) < 0 {
			v.add("%s got %q without the step before it", c.email, subject)
		}
		if c.acted != 0 && inbox[at].arrived.UnixMilli() > c.acted {
			v.add("%s got %q after they had acted", c.email, subject)
		}
	}
}

// sequence checks that a customer's orders are shipped and confirmed in the order in which they were placed.
func (v *verdict) sequence(c customer, inbox []mail, orders []order) {
	var lastShipment int64
	var lastMail int
	for _, o := range orders {
		confirmed := position(inbox, fmt.Sprintf(orderSubject, o.id))
		if o.shipment == 0 {
			v.add("order %d of %s is not shipped", o.id, c.email)
		} else if o.shipment < lastShipment {
			v.add("order %d of %s was shipped before an earlier one", o.id, c.email)
		}
		if confirmed >= 0 && confirmed < lastMail {
			v.add("order %d of %s was confirmed before an earlier one", o.id, c.email)
		}
		lastShipment, lastMail = max(lastShipment, o.shipment), max(lastMail, confirmed)
	}
}

func (v *verdict) digestTime(c customer, inbox []mail, nine time.Time) {
	if at := position(inbox, digestSubject); at >= 0 && inbox[at].arrived.Before(nine) {
		v.add("%s got the digest before 09:00 in their zone", c.email)
	}
}

// formerCustomer checks the mails to an address that the database does not have.
func (v *verdict) formerCustomer(inbox []mail, erased time.Time) {
	for _, m := range inbox {
		if erased.IsZero() {
			v.add("%s got %q, and is no customer", m.To, m.name())
		} else if m.arrived.After(erased) {
			v.add("%s got %q after their erasure", m.To, m.name())
		}
	}
}

// lastingAlerts may fire at the end. The disk is that of the test's machine. The times of findings are not compressed, so
// the finding about the restore lasts a day.
var lastingAlerts = []string{"ChronosDiskFull", "ChronosFinding"}

// alerts checks that each trouble has raised its alarms, and that all is quiet in the end.
func (v *verdict) alerts(incidents []incident, alerts []alert) {
	for _, in := range incidents {
		for _, a := range in.alarms {
			if !slices.ContainsFunc(alerts, func(x alert) bool { return a.matches(x) && x.raised.After(in.began) && x.raised.Before(in.ended) }) {
				v.add("%s has not raised %v", in.name, a)
			}
		}
	}
	for _, x := range alerts {
		if x.cleared.IsZero() && !slices.Contains(lastingAlerts, x.name) {
			v.add("%s still fires: %s", x.name, x.summary)
		}
	}
}
