package store

import "testing"

func TestHandlerOfAJobHead(t *testing.T) {
	for _, handler := range []string{"", "mail"} {
		def, err := (&Definition{Schedule: "@daily", Handler: handler, Description: "text"}).MarshalVT()
		if got := (&JobHead{def: def}).Handler(); string(got) != handler || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, handler)
		}
	}
}
