package main

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

func TestCheckoutCancelsTheReminder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux := http.NewServeMux()
		k := chronostest.New(t, chronostest.Options{Define: func(s *chronos.Scheduler) { setUp(s, mux) }})
		for _, path := range []string{"/cart/ada", "/checkout/ada", "/cart/bob"} {
			mux.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", path, nil))
			k.Advance(time.Second)
		}
		k.Advance(time.Hour)
		k.AssertLedger("remind",
			`2000-01-01T00:00:00Z trigger for "user/ada" canceled(request)`,
			`2000-01-01T00:00:02Z trigger for "user/bob" succeeded after 3 attempts`)
	})
}
