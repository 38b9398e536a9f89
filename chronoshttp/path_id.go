package chronoshttp

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Clients, proxies and http.ServeMux clean paths: to them, jobs/a/../b is jobs/b. Some decode %2F
// first. So an ID that cleaning would change is written with a tilde for each slash: no ID has one,
// and nobody rewrites it.
const slashInPath = "~"

// isFragile reports whether cleaning a path may change an ID in it.
func isFragile(id string) bool {
	return slices.ContainsFunc(strings.Split(id, "/"), func(part string) bool { return part == "" || part == "." || part == ".." })
}

// idFromPath returns the ID that a part of a path stands for. Only a fragile ID can be written with
// tildes, so the typing mistake a~b is refused, and not taken for the job a/b.
func idFromPath(written string) string {
	if id := strings.ReplaceAll(written, slashInPath, "/"); isFragile(id) && !strings.Contains(written, "/") {
		return id
	}
	return written
}

// refuseRedirectedID refuses a request that was made for a fragile ID, and has followed a redirect to
// the cleaned path. The handler never sees the first request, but Go's client names it in Referer.
func refuseRedirectedID(r *http.Request) *problem {
	from, err := url.Parse(r.Referer())
	if err != nil {
		return nil //nolint:nilerr // no redirect leaves such a header
	}
	for _, prefix := range []string{base + "/jobs/", base + "/executions/"} {
		_, id, found := strings.Cut(from.Path, prefix)
		// No ID begins with a slash. That one is a mistake in joining, and the redirect corrects it.
		if found && isFragile(id) && !strings.HasPrefix(id, "/") && prefix+id != r.URL.Path {
			p := invalid("id", "was changed by a redirect, and may name another job; write it as "+strings.ReplaceAll(id, "/", slashInPath))
			return &p
		}
	}
	return nil
}
