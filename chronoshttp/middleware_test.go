package chronoshttp

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/chronos-go/chronos"
)

// The page finds its files at both addresses, although the handler cannot tell which of them the browser shows.
func TestPageWithoutTrailingSlash(t *testing.T) {
	links := regexp.MustCompile(`(?:src|href)="([^"#]+)"`)
	open(t, func(t *testing.T, r *rig) {
		for _, prefix := range []string{"/chronos", "/ops/jobs", "/assets", `/a:"<b>&lt;?`} {
			server := http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				req.URL.Path = strings.TrimSuffix(req.URL.Path, "/")
				req.URL.RawPath = ""
				req.RequestURI = req.URL.RequestURI()
				http.StripPrefix(prefix, r.h).ServeHTTP(w, req)
			})
			for _, path := range []string{prefix, prefix + "/"} {
				shown := &url.URL{Scheme: "http", Host: "host", Path: path, RawQuery: "from=/menu"}
				_, page := fetch(t, server, "GET", shown.String())
				files := links.FindAllStringSubmatch(string(page), -1)
				equal(t, path+" names files", len(files) > 0, true)
				for _, m := range files {
					file, err := shown.Parse(html.UnescapeString(m[1]))
					if err != nil {
						t.Fatal(err)
					}
					status, _ := fetch(t, server, "GET", file.String())
					equal(t, file.String(), status, http.StatusOK)
				}
			}
		}
	})
}

// A program may guard the API by its path, so no other path leads there.
func TestOnlyFilesAreBelowRepeatedPrefix(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for path, want := range map[string]int{"/chronos/assets/app.js": 200, "/other/assets/app.js": 404, "/chronos/": 404, "/chronos" + base + "/jobs": 404, base + "/cluster/": 404} {
			status, _ := fetch(t, r.mounted(), "GET", "http://host/ops/chronos"+path)
			equal(t, path, status, want)
		}
	})
}

func TestRemovedConditions(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		body := map[string]any{"definition": map[string]any{"handler": "fails"}}
		for name, value := range map[string]string{"Chronos-If-Match": `"7"`, "Chronos-If-None-Match": "*"} {
			r.call("PUT", base+"/jobs/a", body, name, value).want(http.StatusPreconditionFailed)
		}
	})
}
