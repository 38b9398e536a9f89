package chronosotel

import (
	"testing"

	"github.com/chronos-go/chronos"
)

// A span has no attribute for a secret URL, not even an empty server.
func TestSecretURLHasNoAttributes(t *testing.T) {
	if attrs := requestAttributes("POST", string(chronos.SecretKept)); len(attrs) != 1 || attrs[0].Key != "http.request.method" {
		t.Errorf("the span has %v", attrs)
	}
}
