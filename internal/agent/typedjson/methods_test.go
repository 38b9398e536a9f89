//go:build goexperiment.jsonv2

package typedjson

import (
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"reflect"
	"testing"
)

type money struct{ cents int8 }

func (m money) MarshalJSONTo(e *jsontext.Encoder) error { return jsonv2.MarshalEncode(e, m.cents) }

func (m *money) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	return jsonv2.UnmarshalDecode(d, &m.cents)
}

// encoding/json does not call a method with another signature.
type lookalike struct{ _ int }

func (*lookalike) UnmarshalJSONFrom(string) error { return nil }

func TestTypeWithStreamingMethods(t *testing.T) {
	for typ, fits := range map[reflect.Type]bool{reflect.TypeFor[money](): true, reflect.TypeFor[*money](): true, reflect.TypeFor[lookalike](): false} {
		if err := CheckType(typ); (err == nil) != fits {
			t.Errorf("%v: %v", typ, err)
		}
	}
	for _, want := range []money{{0}, {5}} {
		data, _ := Encode(&want)
		if got, err := Decode[money](data); got != want || err != nil {
			t.Errorf("%s gives %v, %v", data, got, err)
		}
	}
	if _, err := Decode[[]money]([]byte("[4711]")); fmt.Sprint(err) != "is not a []typedjson.money: cannot unmarshal number into field [0] of type typedjson.money" {
		t.Errorf("got %q", err)
	}
	if !EncodesItself(reflect.TypeFor[money]()) || EncodesItself(reflect.TypeFor[lookalike]()) {
		t.Error("MarshalJSONTo is not recognized")
	}
}
