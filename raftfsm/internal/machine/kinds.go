package machine

import (
	"cmp"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// A job has a kind of work: its handler, or its webhook's host. The job's record has the number of that kind, and an
// execution takes it along whenever it enters a state. From these numbers the store derives the counts of each kind,
// and activity.go records what it has done. The table of kinds is bounded, so all of that is.

const (
	// hostKind begins the names of the kinds of webhooks. Hosts have places of their own, so that those of ten thousand
	// customers take none from a new handler.
	hostKind = "webhook:"
	// handlerKind goes before the name of a handler that looks like another kind.
	handlerKind = "handler:"

	handlerKindsMax, hostKindsMax = 200, 100

	kindNameMax = 256 // as long as Query.Kind may be
	noKind      = 0

	hour = 60 * minute
	// kindKept is how long a kind keeps its place after a job last got it. It must exceed an hour, so that no kind goes
	// whose job the store has yet to count.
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

// kindOfHandler returns the name of a handler's kind. That is its own name, unless another kind could have it.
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

// setKind gives a job whose record is going to be written the kind of its definition. A deleted one keeps its kind.
func (e *entry) setKind(job *jobState) (err error) {
	if job.exists() && e.follows(jobsHaveKinds) {
		job.record.Kind, err = e.kindNamed(kindName(job.definition()))
	}
	return err
}

// kindNamed returns the number of a kind, which it adds to the table if it is new, or else store.OtherKind.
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
	if kind.LastPut != never && kind.LastPut <= e.now && e.now < kind.LastPut+hour {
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

// findOrAddKind returns the kind with a name. It returns nil if that is new, and has no place.
func (e *entry) findOrAddKind(table *store.Kinds, name string) (*store.Kind, error) {
	if name == store.OtherKindName {
		return nil, nil
	}
	var alike []*store.Kind
	for _, kind := range table.List {
		if kind.Name == name {
			return kind, nil
		}
		if kind.Name != "" && isHostKind(kind.Name) == isHostKind(name) {
			alike = append(alike, kind)
		}
	}
	isFull := len(alike) >= handlerKindsMax || isHostKind(name) && len(alike) >= hostKindsMax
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

// forgetIdleKind frees the place of the first of some kinds that has neither jobs nor executions, if there is one.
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

// forgetErasedHosts runs after the query index is updated. If the entry erases a job, it forgets the hosts that no
// record refers to, because one of them may have been a customer's.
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
		counts, err := e.tx.KindCounts(kind.Number)
		inUse := counts != store.KindCounts{}
		if err == nil && !inUse {
			err = e.tx.JobsOfKind(kind.Number, "", func(string) bool { inUse = true; return false })
		}
		if err != nil {
			return err
		}
		if !inUse {
			kind.Name = ""
		}
	}
	return e.tx.PutKinds(table)
}
