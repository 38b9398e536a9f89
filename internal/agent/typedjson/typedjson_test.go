package typedjson

import (
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
)

type order struct{ Count int }

func TestDecode(t *testing.T) {
	for _, c := range []struct {
		data    string
		want    order
		refused bool
	}{
		{data: ``},
		{data: `{}`},
		{data: `{"count": 2, "added": 1}`, want: order{Count: 2}},
		{data: `{"added": 1, "count": 0, "later": 1}`},
		{data: `{"other": 1}`, refused: true},
		{data: `"text"`, refused: true},
	} {
		got, err := Decode[order]([]byte(c.data))
		if got != c.want || (err != nil) != c.refused || (err != nil && !strings.HasPrefix(err.Error(), "is not a typedjson.order: ")) {
			t.Errorf("%s gives %+v, %v", c.data, got, err)
		}
	}
	if _, err := Decode[*order]([]byte(`{"other": 1}`)); err == nil {
		t.Error("a pointer takes the object of another type")
	}
	if got, err := Decode[int]([]byte("0")); got != 0 || err != nil {
		t.Errorf("a type that is no struct gives %v, %v", got, err)
	}
	if _, err := Decode[struct{}]([]byte(`{"other": 1}`)); err != nil {
		t.Errorf("a type without fields refuses an object: %v", err)
	}
}

func TestCheckType(t *testing.T) {
	type hidden struct{ _ int }
	for typ, fits := range map[reflect.Type]bool{
		reflect.TypeFor[order]():        true,
		reflect.TypeFor[struct{}]():     true,
		reflect.TypeFor[any]():          true,
		reflect.TypeFor[time.Time]():    true,
		reflect.TypeFor[netip.Addr]():   true,
		reflect.TypeFor[hidden]():       false,
		reflect.TypeFor[*hidden]():      false,
		reflect.TypeFor[chan int]():     false,
		reflect.TypeFor[func()]():       false,
		reflect.TypeFor[complex128]():   false,
		reflect.TypeFor[fmt.Stringer](): false,
	} {
		if err := CheckType(typ); (err == nil) != fits {
			t.Errorf("%v: %v", typ, err)
		}
	}
}
