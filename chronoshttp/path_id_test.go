package chronoshttp

import (
	"encoding/json"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// direct is a transport that calls a handler, with the request as a server reads it.
type direct struct{ http.Handler }

func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	read := httptest.NewRequestWithContext(r.Context(), r.Method, r.URL.RequestURI(), r.Body)
	read.Header = r.Header
	w := httptest.NewRecorder()
	d.ServeHTTP(w, read)
	return w.Result(), nil
}

// mounted serves the handler as docs/http.md shows.
func (r *rig) mounted() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/ops/chronos/", http.StripPrefix("/ops/chronos", r.h))
	return mux
}

// cleaning is a proxy that decodes a path, and cleans it.
func cleaning(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path, r.URL.RawPath = path.Clean(r.URL.Path), ""
		next.ServeHTTP(w, r)
	})
}

// fetch makes a request with a client that follows redirects, and returns the status and the body.
func fetch(t *testing.T, server http.Handler, method, address string) (int, []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, address, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := (&http.Client{Transport: direct{server}}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, body
}

const mountedAPI = "http://host/ops/chronos" + base

// asDocumented writes an ID as openapi.json says.
func asDocumented(id string) string {
	if path.Clean("/"+id) != "/"+id {
		return strings.ReplaceAll(id, "/", "~")
	}
	return id
}

// awkwardIDs returns valid IDs of which many become one another when a path is cleaned.
func awkwardIDs(t *testing.T) []string {
	seed, err := strconv.ParseUint(os.Getenv("CHRONOS_TEST_SEED"), 10, 64)
	if err != nil {
		seed = 1
	}
	t.Logf("CHRONOS_TEST_SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	ids := []string{"a", "b", "a/b", "a/../b", "a//b", "a/./b", "a/", "a/.", "a/..", "a/../../cluster", "pause", "a/api/v1/jobs/b", "openapi.json"}
	parts := []string{"a", "b", "", ".", "..", "...", ".a", "b.", "-", "jobs", "summary"}
	for len(ids) < 40 {
		id := parts[random.IntN(2)]
		for range 1 + random.IntN(4) {
			id += "/" + parts[random.IntN(len(parts))]
		}
		if !strings.Contains(" "+strings.Join(ids, " ")+" ", " "+id+" ") {
			ids = append(ids, id)
		}
	}
	return ids
}

// TestEveryIDIsReachable: each call reaches its own job or execution, and Authorize is asked about that one.
func TestEveryIDIsReachable(t *testing.T) {
	ids := awkwardIDs(t)
	for name, way := range map[string]struct {
		write func(id string) string
		proxy func(http.Handler) http.Handler
	}{
		"as documented, behind a proxy that cleans paths": {asDocumented, cleaning},
		"as generated clients write it":                   {url.PathEscape, func(h http.Handler) http.Handler { return h }},
	} {
		t.Run(name, func(t *testing.T) {
			var asked Access
			bubble(t, Config{Authorize: func(_ *http.Request, a Access) (string, error) { asked = a; return "", nil }}, func(t *testing.T, r *rig) {
				server := way.proxy(r.mounted())
				reach := func(method, kind, id, verb, job string) (answered string) {
					t.Helper()
					status, body := fetch(t, server, method, mountedAPI+kind+way.write(id)+verb)
					if status >= 300 || asked.Job != job {
						t.Fatalf("%s %s%s: %d, and Authorize was asked about %q: %s", method, id, verb, status, asked.Job, body)
					}
					var got struct{ ID string }
					_ = json.Unmarshal(body, &got) // DELETE has no body
					return got.ID
				}
				for _, id := range ids {
					r.put(chronos.Job{ID: id})
				}
				for _, id := range ids {
					equal(t, "read", reach("GET", "/jobs/", id, "", id), id)
					equal(t, "paused", reach("POST", "/jobs/", id, ":pause", id), id)
					x, err := r.s.Trigger(t.Context(), id, chronos.TriggerRequest{At: epoch.Add(time.Hour)})
					if err != nil {
						t.Fatal(err)
					}
					equal(t, "execution", reach("GET", "/executions/", x.ID, "", id), x.ID)
					equal(t, "canceled", reach("POST", "/executions/", x.ID, ":cancel", id), x.ID)
					reach("DELETE", "/jobs/", id, "", id)
					if _, err := r.s.Get(t.Context(), id); err == nil {
						t.Errorf("%s is still there", id)
					}
				}
			})
		})
	}
}

// TestRedirectDoesNotDeleteAnotherJob: http.ServeMux redirects a/../b to b, and Go's client follows.
func TestRedirectDoesNotDeleteAnotherJob(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for _, id := range []string{"b", "x/y"} {
			r.put(chronos.Job{ID: id})
		}
		for written, advice := range map[string]string{"a/../b": "a~..~b", "x//y": "x~~y", "x/./y": "x~.~y"} {
			status, body := fetch(t, r.mounted(), "DELETE", mountedAPI+"/jobs/"+written)
			if status != http.StatusBadRequest || !strings.Contains(string(body), advice) {
				t.Errorf("%s: %d %s", written, status, body)
			}
		}
		for path, from := range map[string]string{"/jobs/b": "/jobs/x/y", "/jobs/x%2F%2Fy": "/jobs/x%2F%2Fy"} { // no ID was changed
			r.put(chronos.Job{ID: "x//y"})
			r.call("GET", base+path, nil, "Referer", "http://host"+base+from).want(http.StatusOK)
		}
		for _, sloppy := range []string{"/jobs/b", "//jobs/b", "/jobs//x/y"} {
			if status, body := fetch(t, r.mounted(), "GET", mountedAPI+sloppy); status != http.StatusOK {
				t.Errorf("%s: %d %s", sloppy, status, body)
			}
		}
	})
}

// TestTextsThatAreNoIDs reach no job.
func TestTextsThatAreNoIDs(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a/b"})
		r.put(chronos.Job{ID: "a//b"})
		for _, written := range []string{"a~b", "a/~b", "a%252Fb", "~a~b", "%2E", "%2E%2E", "a/b:delete", "a/b%00"} {
			r.call("DELETE", base+"/jobs/"+written, nil).problem(http.StatusBadRequest, codeInvalid, "id")
		}
	})
}

// TestExecutionOfNodeWithFragileName: the name of a node is the end of some execution IDs.
func TestExecutionOfNodeWithFragileName(t *testing.T) {
	for _, id := range []string{"a:0-s1@n/..", "a:0-s1@n/", "a/..:0-s1@n//m"} {
		found, refused := findRoute(httptest.NewRequestWithContext(t.Context(), "POST", base+"/executions/"+asDocumented(id)+":cancel", nil))
		if refused != nil || found.execution() != id {
			t.Errorf("%s: %q, %v", id, found.id, refused)
		}
	}
}
