//go:build goexperiment.jsonv2

package typedjson

import (
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"reflect"
	"strings"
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

// Go 1.27 refuses a tag that Go 1.26 has ignored. No value is to blame, and the error has to say what is.
func TestErrorNamesAFaultOfTheType(t *testing.T) {
	type photo struct {
		Data []byte `json:"data,format:base64"`
	}
	_, ofEncoding := Encode(&[]photo{{[]byte("4711")}})
	_, ofDecoding := Decode[[]photo]([]byte(`[{"data":"4711"}]`))
	for _, err := range []error{ofEncoding, ofDecoding} {
		if text := fmt.Sprint(err); !strings.Contains(text, "[0] of type typedjson.photo") || !strings.Contains(text, "`format` tag") {
			t.Errorf("got %q", text)
		}
	}
}
