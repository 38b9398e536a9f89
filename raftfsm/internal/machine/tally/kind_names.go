package tally

import (
	"cmp"
	"strings"

	"github.com/chronos-go/chronos/store"
)

const (
	// hostKind begins the names of the kinds of webhooks.
	hostKind = "webhook:"
	// handlerKind goes before the name of a handler that looks like another kind.
	handlerKind = "handler:"

	kindNameMax = 256 // as long as Query.Kind may be
)

// KindOf returns the name of the kind of a job that is not deleted, "" if it has none yet.
func KindOf(job *store.Job) string {
	switch job.Kind {
	case NoKind:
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
	return clipName(hostKind + hostOf(def.Webhook.Url))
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
	return clipName(cmp.Or(handler, store.OtherKindName))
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

// clipName shortens a name to at most kindNameMax bytes.
func clipName(name string) string {
	if len(name) <= kindNameMax {
		return name
	}
	n := kindNameMax
	for n > 0 && name[n]&0xC0 == 0x80 { // not inside a rune
		n--
	}
	return name[:n]
}
