package chronoshttp

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos"
)

// etag is the entity tag of a job's version.
func etag(version uint64) string { return `"` + strconv.FormatUint(version, 10) + `"` }

// parseIfMatch returns the job versions that an If-Match header lists, for example 3 and 4 for
// "3", "4". A proxy that compresses answers may have changed the tags to W/"3" or "3-gzip"; they
// still stand for version 3. ok is false if one of the tags is not a version.
func parseIfMatch(header string) (versions []uint64, ok bool) {
	for tag := range strings.SplitSeq(header, ",") {
		text := strings.TrimPrefix(strings.TrimSpace(tag), "W/")
		text, opened := strings.CutPrefix(text, `"`)
		text, closed := strings.CutSuffix(text, `"`)
		if i := strings.IndexAny(text, "-;:"); i > 0 {
			text = text[:i]
		}
		n, err := strconv.ParseUint(text, 10, 64)
		if !opened || !closed || err != nil || n == 0 || n == chronos.MustNotExist {
			return nil, false
		}
		versions = append(versions, n)
	}
	return versions, true
}

// withConditions returns r with the conditional headers of which the dashboard has sent copies. Middleware against
// caching, such as chi's NoCache, removes the originals, and an edit would then overwrite a newer version.
func withConditions(r *http.Request) *http.Request {
	for _, name := range []string{"If-Match", "If-None-Match"} {
		if copied := r.Header.Get("Chronos-" + name); copied != "" && r.Header.Get(name) == "" {
			r = r.Clone(r.Context())
			r.Header.Set(name, copied)
		}
	}
	return r
}
