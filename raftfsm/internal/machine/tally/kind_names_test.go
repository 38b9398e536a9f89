package tally

import (
	"math"
	"net/url"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/store"
)

func handler(name string) *store.Definition { return &store.Definition{Handler: name} }

func webhook(url string) *store.Definition {
	return &store.Definition{Webhook: &store.Webhook{Url: url}}
}

func TestKindOf(t *testing.T) {
	long := strings.Repeat("x", 255)
	for name, c := range map[string]struct {
		kind uint32
		def  *store.Definition
		want string
	}{
		"no kind yet":                   {NoKind, handler("mail"), ""},
		"no place in the table":         {store.OtherKind, handler("mail"), "*"},
		"a handler":                     {1, handler("mail"), "mail"},
		"no handler":                    {1, handler(""), "*"},
		"a webhook":                     {1, webhook("https://ann:secret@AZ.example:8443/a?b"), "webhook:az.example:8443"},
		"a secret URL":                  {1, webhook(""), "webhook:"},
		"a handler like a host":         {1, handler("webhook:a"), "handler:webhook:a"},
		"a handler like the other kind": {1, handler("*"), "handler:*"},
		"a handler like that handler":   {1, handler("handler:handler:*"), "handler:handler:handler:*"},
		"a harmless prefix":             {1, handler("handler:mail"), "handler:mail"},
		"the longest name":              {1, handler(long + "y"), long + "y"},
		"a longer name":                 {1, handler(long + "yz"), long + "y"},
		"a rune at the limit":           {1, handler(long + "é"), long},
		"a long host":                   {1, webhook("https://" + long), ("webhook:" + long)[:256]},
	} {
		if got := KindOf(&store.Job{Kind: c.kind, Definition: c.def}); got != c.want {
			t.Errorf("%s: the kind is %q, want %q", name, got, c.want)
		}
	}
}

func FuzzHostOf(f *testing.F) {
	for _, seed := range []string{"https://Example.com", "http://ann:p@ss@example.com:8080/a@b?c", "http://[::1]:80#x@y", "https://example.com?to=a@b/c"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := hostOf(text)
		u, err := url.Parse(text)
		isPlain := !strings.ContainsFunc(text, func(c rune) bool { return c == '%' || c > math.MaxInt8 })
		if err == nil && isPlain && u.Scheme != "" && u.Host != "" && got != strings.ToLower(u.Host) {
			t.Errorf("hostOf(%q) = %q, want %q", text, got, u.Host)
		}
	})
}
