package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

var (
	usesDefaultMux = regexp.MustCompile(`http\.(Handle(Func)?\(|(ListenAnd)?Serve(TLS)?\(([^()]|\([^()]*\))*, nil[,)]|DefaultServeMux[,.)}])`)
	serverLiteral  = regexp.MustCompile(`http\.Server\{[^}]*`)
)

// Badger imports expvar, which publishes the command line on http.DefaultServeMux. So nothing that users run or copy serves that.
func TestNothingServesTheDefaultMux(t *testing.T) {
	t.Chdir(topFolder)
	texts := pages(t)
	texts["the code"] = sources(t, func(name string) bool {
		return !strings.HasSuffix(name, "_test.go") || strings.Contains(name, "example_")
	})
	for name, text := range texts {
		for _, use := range usesDefaultMux.FindAllString(text, -1) {
			t.Errorf("%s has %s; use http.NewServeMux", name, use)
		}
		for _, server := range serverLiteral.FindAllString(text, -1) {
			if !strings.Contains(server, "Handler:") {
				t.Errorf("%s has %s}; set its Handler", name, server)
			}
		}
	}
}
