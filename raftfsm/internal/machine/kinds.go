package machine

import (
	"cmp"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// A job has a kind of work: its handler, or its webhook's host. The job's record has the number of that kind, and an
// execution copies the number whenever it enters a state. From these numbers the store derives the counts of each
// kind, and activity.go records what each kind has done. The table of kinds has a maximum size, which also bounds
// these records.

const (
	// hostKind begins the names of the kinds of webhooks. Hosts have a limit of their own in the table, so that the
	// hosts of ten thousand customers leave room for a new handler.
	hostKind = "webhook:"
	// handlerKind goes before the name of a handler that looks like another kind.
	handlerKind = "handler:"

	handlerKindsMax, hostKindsMax = 200, 100

	kindNameMax = 256 // as long as Query.Kind may be
	noKind      = 0

	hour = 60 * minute
	// kindKept is how long a kind stays in the table after a job last got it. It must exceed an hour, the precision
	// of Kind.LastPut, or a kind could be removed before the store has counted its newest job.
	kindKept = 24 * hour
)

// KindOf returns the name of the kind of a job that is not deleted, "" if it has none yet.
func KindOf(job *store.Job) string {
	switch job.Kind {
	case noKind:
		return ""
	case store.OtherKind:
		return store.OtherKindName
	}
	return kindName(job.Definition)
}

// kindName returns the name of the kind that a definition calls for. A secret URL gives no host.
func kindName(def *store.Definition) string {
	if def.GetWebhook() == nil {
		return kindOfHandler(def.GetHandler())
	}
	return clip(hostKind+hostOf(def.Webhook.Url), kindNameMax)
}

// kindOfHandler returns the name of a handler's kind: the handler's name, with a prefix if another kind could have
// that name.
func kindOfHandler(handler string) string {
	bare := handler
	for strings.HasPrefix(bare, handlerKind) {
		bare = bare[len(handlerKind):]
	}
	if isHostKind(bare) || bare == store.OtherKindName {
		handler = handlerKind + handler
	}
	return clip(cmp.Or(handler, store.OtherKindName), kindNameMax)
}

// hostOf returns the host and port of a valid URL, in lower case. Unlike net/url and strings.ToLower, it gives the
// same result with every release of Go.
func hostOf(url string) string {
	_, host, _ := strings.Cut(url, "://")
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host = host[:end]
	}
	lower := []byte(host[strings.LastIndexByte(host, '@')+1:])
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] = c - 'A' + 'a'
		}
	}
	return string(lower)
}

func isHostKind(name string) bool { return strings.HasPrefix(name, hostKind) }

// kind returns the number of the job's kind, noKind if it has none yet.
func (job *jobState) kind() uint32 { return job.record.GetKind() }

// setKind gives a job the kind of its definition, before its record is written. A deleted job keeps its kind.
func (e *entry) setKind(job *jobState) (err error) {
	if job.exists() && e.follows(jobsHaveKinds) {
		job.record.Kind, err = e.kindNamed(kindName(job.definition()))
	}
	return err
}

// kindNamed returns the number of a kind, and adds a new kind to the table. It returns store.OtherKind if the table
// is full.
func (e *entry) kindNamed(name string) (uint32, error) {
	if number, known := e.kindNumbers[name]; known {
		return number, nil
	}
	table, err := e.kindTable()
	if err != nil {
		return noKind, err
	}
	kind, err := e.findOrAddKind(table, name)
	if kind == nil {
		return store.OtherKind, err
	}
	if e.kindNumbers == nil {
		e.kindNumbers = map[string]uint32{}
	}
	e.kindNumbers[name] = kind.Number
	notedWithinHour := kind.LastPut != never && kind.LastPut <= e.now && e.now < kind.LastPut+hour
	if notedWithinHour {
		return kind.Number, nil
	}
	kind.LastPut = e.now
	return kind.Number, e.tx.PutKinds(table)
}

// kindTable reads the table of kinds, an empty one if there is none.
func (e *entry) kindTable() (*store.Kinds, error) {
	table, err := e.tx.Kinds()
	if table == nil {
		table = &store.Kinds{}
	}
	return table, err
}

// findOrAddKind returns the kind with a name, and adds it to the table if it is new. It returns nil if the table is
// full.
func (e *entry) findOrAddKind(table *store.Kinds, name string) (*store.Kind, error) {
	if name == store.OtherKindName {
		return nil, nil
	}
	var alike []*store.Kind // the hosts if name is a host, and otherwise the handlers
	for _, kind := range table.List {
		if kind.Name == name {
			return kind, nil
		}
		if kind.Name != "" && isHostKind(kind.Name) == isHostKind(name) {
			alike = append(alike, kind)
		}
	}
	isFull := len(alike) >= handlerKindsMax || (isHostKind(name) && len(alike) >= hostKindsMax)
	if isFull {
		if freed, err := e.forgetIdleKind(alike); !freed {
			return nil, err
		}
	}
	place := slices.IndexFunc(table.List, func(k *store.Kind) bool { return k.Name == "" })
	if place < 0 {
		table.List = append(table.List, &store.Kind{Name: name, Number: uint32(len(table.List) + 1)})
		return table.List[len(table.List)-1], nil
	}
	table.List[place] = &store.Kind{Name: name, Number: table.List[place].Number + store.KindPlaces}
	return table.List[place], nil
}

// forgetIdleKind frees a place in the table, and reports whether it could. It takes the first of kinds that has
// neither jobs nor executions, and that no job has got for kindKept.
func (e *entry) forgetIdleKind(kinds []*store.Kind) (freed bool, _ error) {
	for _, kind := range kinds {
		if e.now-kind.LastPut < kindKept {
			continue
		}
		counts, err := e.tx.KindCounts(kind.Number)
		if err != nil {
			return false, err
		}
		if counts == (store.KindCounts{}) {
			kind.Name = ""
			return true, nil
		}
	}
	return false, nil
}

// forgetErasedHosts forgets the hosts that no record refers to, if the entry erases a job. Such a host may have been
// the erased customer's. Call it after the query index is updated.
func (e *entry) forgetErasedHosts() error {
	if !e.erasesJob {
		return nil
	}
	table, err := e.tx.Kinds()
	if table == nil {
		return err
	}
	for _, kind := range table.List {
		if !isHostKind(kind.Name) {
			continue
		}
		inUse, err := e.isKindInUse(kind.Number)
		if err != nil {
			return err
		}
		if !inUse {
			kind.Name = ""
		}
	}
	return e.tx.PutKinds(table)
}

// isKindInUse reports whether a job or an execution has a kind.
func (e *entry) isKindInUse(kind uint32) (inUse bool, _ error) {
	counts, err := e.tx.KindCounts(kind)
	if err != nil {
		return false, err
	}
	if counts != (store.KindCounts{}) {
		return true, nil
	}
	err = e.tx.JobsOfKind(kind, "", func(string) bool {
		inUse = true
		return false
	})
	return inUse, err
}
