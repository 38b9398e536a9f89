package main

import (
	"crypto/subtle"
	"net/http"
	"os"

	"github.com/chronos-go/chronos/chronoshttp"
)

// authorize allows everything to a caller who knows the password.
func authorize(r *http.Request, _ chronoshttp.Access) (actor string, err error) {
	user, given, _ := r.BasicAuth()
	want := os.Getenv("CHRONOS_PASSWORD")
	if want == "" || subtle.ConstantTimeCompare([]byte(given), []byte(want)) != 1 {
		return "", chronoshttp.ErrUnauthenticated
	}
	return user, nil
}
