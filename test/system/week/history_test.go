package week

import (
	"slices"
	"time"
)

// history is all that the judge gets to see.
type history struct {
	records
	erased    map[string]time.Time // by address: when the shop has confirmed the erasure
	nines     map[string]time.Time // by zone: when it is 09:00 there
	mails     []mail               // that the mail server has delivered, in that order
	incidents []incident
	alerts    []alert
	closed    time.Time // when the traffic has ended
}

// records are what the shop's database has.
type records struct {
	customers     []customer
	orders        []order // by ID, which is the order in which a customer has placed them
	announcements []announcement
	staleProducts []string // whose words the search does not have
}

type customer struct {
	id                  int64
	tenant, email, zone string
	acted               int64 // in milliseconds since 1970; 0 if they have not
}

type order struct {
	id, customer int64
	shipment     int64 // grows with each parcel; 0 if it has none
}

type announcement struct {
	tenant, text string
	lastCustomer int64
}

type mail struct {
	To, Subject, Text string
	arrived           time.Time
}

// The subjects of the shop's mails.
const (
	welcomeSubject = "Welcome"
	digestSubject  = "Your digest"
	newsSubject    = "News"
	orderSubject   = "Order %d has shipped"
)

var dripSubjects = []string{"Three tips", "What others buy", "Ten percent off"}

// name tells a mail from all others to its customer.
func (m mail) name() string {
	if m.Subject == newsSubject {
		return m.Subject + ": " + m.Text
	}
	return m.Subject
}

// incident is the time of one trouble, with the alarms that it has to raise.
type incident struct {
	name         string
	began, ended time.Time
	alarms       []alarm
}

// alarm describes alerts: they have one of the names, and the kind, unless that is empty.
type alarm struct {
	names []string
	kind  string
}

func (a alarm) matches(x alert) bool {
	return slices.Contains(a.names, x.name) && (a.kind == "" || a.kind == x.kind)
}

// alert is one time in which a rule has fired for one set of labels.
type alert struct {
	name, kind, summary string
	raised, cleared     time.Time // cleared is zero while it fires
}
