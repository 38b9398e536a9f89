package s3store

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"strings"
)

// checkedListings is a transport that refuses a listing which does not come from an object storage. The minio client
// takes many web pages for empty listings, which would let a scheduler start without its jobs.
type checkedListings struct{ http.RoundTripper }

var errNoListing = errors.New("the server does not answer as an object storage; check Config.Endpoint")

// listingStart is how many bytes of a listing are read to find its first XML element.
const listingStart = 4 << 10

func (c checkedListings) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := c.RoundTripper.RoundTrip(r)
	if err != nil || answer.StatusCode != http.StatusOK || !r.URL.Query().Has("list-type") {
		return answer, err
	}
	start, err := io.ReadAll(io.LimitReader(answer.Body, listingStart))
	if err == nil && !isListing(start) {
		err = errNoListing
	}
	if err != nil {
		return nil, errors.Join(err, answer.Body.Close())
	}
	answer.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), answer.Body), answer.Body}
	return answer, nil
}

// isListing reports whether a text begins with the element ListBucketResult, or a service's variant of that name.
func isListing(start []byte) bool {
	decoder := xml.NewDecoder(bytes.NewReader(start))
	for {
		token, err := decoder.Token()
		if err != nil {
			return false
		}
		if element, ok := token.(xml.StartElement); ok {
			return strings.HasPrefix(element.Name.Local, "List")
		}
	}
}
