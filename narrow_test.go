package chronos

import (
	"errors"
	"math/bits"
	"strings"
	"testing"
)

func TestDirNeeds64Bits(t *testing.T) {
	_, err := Options{Dir: "data"}.withDefaults()
	if refused := errors.Is(err, ErrInvalid) && strings.Contains(err.Error(), "32-bit"); refused != (bits.UintSize == 32) {
		t.Errorf("with %d bits: %v", bits.UintSize, err)
	}
	if _, err := (Options{InMemory: true}).withDefaults(); err != nil {
		t.Error(err)
	}
}
