package chronoshttp

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// TestOpenAPILeadsToTheHandler finds each operation as a client does: the first server is relative to the
// address of the file, and the path is appended. .ci/openapi-client tries a client that a generator has made.
func TestOpenAPILeadsToTheHandler(t *testing.T) {
	var asked Action
	refuse := func(r *http.Request, a Access) (string, error) {
		if asked = a.Action; strings.HasSuffix(r.URL.Path, "openapi.json") {
			return "", nil
		}
		return "", ErrUnauthenticated
	}
	bubble(t, Config{Authorize: refuse}, func(t *testing.T, r *rig) {
		for mount, server := range map[string]http.Handler{"http://host": r.h, "http://host/ops/chronos": r.mounted()} {
			file, _ := url.Parse(mount + base + "/openapi.json")
			_, text := fetch(t, server, "GET", file.String())
			var doc struct {
				Servers []struct{ URL string }
				Paths   map[string]map[string]struct {
					Action Action `json:"x-action"`
				}
			}
			if err := json.Unmarshal(text, &doc); err != nil {
				t.Fatal(err)
			}
			at, err := file.Parse(doc.Servers[0].URL)
			if err != nil {
				t.Fatal(err)
			}
			found := 0
			for path, methods := range doc.Paths {
				for method, op := range methods {
					asked = ""
					address := strings.TrimSuffix(at.String(), "/") + strings.ReplaceAll(path, "{id}", "a")
					if status, _ := fetch(t, server, strings.ToUpper(method), address); asked != op.Action {
						t.Errorf("%s %s: %d, and Authorize was asked about %q", method, address, status, asked)
					}
					found++
				}
			}
			equal(t, "operations", found, len(routes))
		}
	})
}

func TestOpenAPISecurity(t *testing.T) {
	schemes := spec.doc["components"].(object)["securitySchemes"].(object)
	offered := map[any]bool{}
	for _, alternative := range spec.doc["security"].([]any) {
		for name := range alternative.(object) {
			scheme, _ := schemes[name].(object)
			offered[scheme["scheme"]] = true
		}
	}
	if len(offered) != 2 || !offered["basic"] || !offered["bearer"] {
		t.Errorf("clients can send %v", offered)
	}
}
