package chronoshttp

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
)

// base is where the API is, below the place at which the handler is mounted.
const base = "/api/v1"

// route is one operation of the API. The table of them is what requests are
// matched with, and what openapi.json is made from and checked against.
type route struct {
	method string
	path   string // at most one {id}, which may contain slashes
	action Action
	name   string // the operation's ID
	doc    string
	query  []param
	header []param
	body   any // a zero value of what the body holds; nil: there is none
	empty  bool
	status int
	result any // a zero value of what is answered; nil: nothing
	media  string
	run    func(c *call) error

	triggers bool // the body has items, whose payloads may be large
}

// param is a parameter in the query or a header.
type param struct {
	name string
	kind string // string, boolean, integer, time
	many bool
	enum any // a zero value of the type whose constants are allowed
	doc  string
}

var (
	paramSync   = param{name: "sync", kind: "boolean", doc: "first wait until this node has applied everything that was acknowledged anywhere before: the answer is linearizable"}
	paramLimit  = param{name: "limit", kind: "integer", doc: "how many items at most; 1 to 1000, by default 100. A page can also end at about 2 MiB, so follow next_cursor even after a short page"}
	paramCursor = param{name: "cursor", kind: "string", doc: "next_cursor of the page before"}
)

// call is one request that met a route.
type call struct {
	h     *Handler
	w     http.ResponseWriter
	r     *http.Request
	ctx   context.Context
	route *route
	id    string
	actor string

	body           []byte        // once readBody has read it
	claim          *claim        // its part of the handler's memory
	history        int64         // bytes of attempts and errors that trimForList has kept
	bounds         bridge.Bounds // the scope of ctx points to them
	readable       ledger.Memo   // the recent results of canRead
	payloadsHidden bool          // a search has left out a job that the caller may read, but not its payloads
	leftOut        int           // how many jobs the caller may not read
	firstRefusal   error         // why Config.Authorize has refused the first of these jobs
	failure        error         // set if ctx has ended during a call of Config.Authorize; the request fails with it
}

// jobID returns the job that a request is about, "" if it is about none or about all.
func (c *call) jobID() string {
	switch {
	case strings.HasPrefix(c.route.path, base+"/jobs/"):
		return c.id
	case strings.HasPrefix(c.route.path, base+"/executions/"):
		if i := strings.LastIndexByte(c.id, ':'); i > 0 {
			return c.id[:i]
		}
		return ""
	}
	return c.r.URL.Query().Get("job")
}

func (c *call) execution() string {
	if strings.HasPrefix(c.route.path, base+"/executions/") {
		return c.id
	}
	return ""
}

// findRoute returns the call of the API that a request is for, or the problem with its path or method.
func findRoute(r *http.Request) (call, *problem) {
	method := r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	var allowed []string
	for i := range routes {
		rt := &routes[i]
		id, ok := rt.matchPath(r.URL.Path)
		if !ok {
			continue
		}
		if rt.method == method {
			return call{route: rt, id: idFromPath(id)}, refuseRedirectedID(r)
		}
		allowed = append(allowed, rt.method)
	}
	if len(allowed) == 0 {
		return call{}, &problem{Status: http.StatusNotFound, Code: codeNotFound,
			Detail: "there is nothing at this path; openapi.json has all there is; a program that mounts the handler below a prefix needs http.StripPrefix"}
	}
	if slices.Contains(allowed, http.MethodGet) {
		allowed = append(allowed, http.MethodHead)
	}
	slices.Sort(allowed)
	allow := strings.Join(allowed, ", ")
	return call{}, &problem{Status: http.StatusMethodNotAllowed, Code: codeMethod, Detail: "use " + allow, allow: allow}
}

// matchPath reports whether a path belongs to this route, and returns the ID in it. IDs may have
// colons, so only a known action is split off: "a:b:cancel" is the ID "a:b" and ":cancel".
func (rt *route) matchPath(path string) (id string, ok bool) {
	prefix, suffix, has := strings.Cut(rt.path, "{id}")
	if !has {
		return "", path == rt.path
	}
	rest, ok := strings.CutPrefix(path, prefix)
	if !ok || rest == "" {
		return "", false
	}
	id = rest
	word := ""
	if i := strings.LastIndexByte(rest, ':'); i > 0 && words[prefix+rest[i:]] {
		id = rest[:i]
		word = rest[i:]
	}
	return id, word == suffix
}

// words are the prefixes of paths with what may follow an ID there.
var words = func() map[string]bool {
	out := map[string]bool{}
	for _, rt := range routes {
		if prefix, suffix, _ := strings.Cut(rt.path, "{id}"); suffix != "" {
			out[prefix+suffix] = true
		}
	}
	return out
}()

// checkParams refuses query parameters that the route does not support, and except for GET also
// such conditional or idempotency headers. Otherwise a misspelled filter, for example, would be ignored silently.
func (rt *route) checkParams(c *call) error {
	for name, values := range c.r.URL.Query() {
		i := slices.IndexFunc(rt.query, func(p param) bool { return p.name == name })
		if i < 0 {
			return invalid(name, "is no parameter of this call")
		}
		if len(values) > 1 && !rt.query[i].many {
			return invalid(name, "may be given once")
		}
	}
	for _, name := range []string{"If-Match", "If-None-Match", "Idempotency-Key"} {
		has := slices.ContainsFunc(rt.header, func(p param) bool { return p.name == name })
		if c.r.Header.Get(name) != "" && !has && c.r.Method != http.MethodGet {
			return invalid(name, "has no meaning for this call, and must not be taken for one")
		}
	}
	return nil
}

// syncIfAsked waits until this node has the newest state, if the request has sync=true.
func (c *call) syncIfAsked() error {
	if asked, err := c.isTrue(paramSync.name); !asked {
		return err
	}
	if err := c.sched().Sync(c.ctx); err != nil {
		return err
	}
	c.w.Header().Set(headerPosition.name, strconv.FormatUint(c.requests().Position(), 10))
	if bridge.Of(c.sched()).Relays.HasTables() {
		c.w.Header().Set(headerOutbox, "true")
	}
	return nil
}
