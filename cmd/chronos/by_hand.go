package main

import "net/http"

// byHand is a transport that tells the server that a person sends the requests, so that "chronos changes" lists them.
type byHand struct{ next http.RoundTripper }

func (b byHand) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Chronos-By-Hand", "true")
	return b.next.RoundTrip(r)
}
