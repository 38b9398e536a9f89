package payloadcheck

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
)

type order struct {
	Customer int       `json:"customer"`
	When     time.Time `json:"when"`
	Items    []struct {
		SKU string `json:"sku"`
	} `json:"items"`
	Extra map[string]any `json:"extra"`
	Color color          `json:"color"`
}

type color string

func (c *color) UnmarshalText(text []byte) error {
	switch *c = color(text); *c {
	case "red":
		return nil
	case "black":
		panic("too dark")
	}
	return errors.New("only red is in stock")
}

// renamed decodes itself, and also takes the former name of its field.
type renamed struct{ Customer int }

func (r *renamed) UnmarshalJSON(data []byte) error {
	var both struct{ Customer, Client int }
	err := json.Unmarshal(data, &both)
	r.Customer = max(both.Customer, both.Client)
	return err
}

func typeOf[T any]() *bridge.PayloadType {
	return &bridge.PayloadType{Type: reflect.TypeFor[T](), Decode: func(data []byte) error { return json.Unmarshal(data, new(T)) }}
}

func TestAgainst(t *testing.T) {
	for _, test := range []struct {
		of      *bridge.PayloadType
		payload string
		want    []string
	}{
		{typeOf[order](), ``, nil},
		{typeOf[order](), `null`, nil},
		{typeOf[order](), `{"CUSTOMER": 1, "customer": 2, "extra": {"any": [1]}, "color": "red"}`, nil},
		{typeOf[order](), `{"customer": 1`, []string{"1:15 this is not JSON: it ends too early"}},
		{typeOf[order](), ` `, []string{"this is not JSON"}},
		{typeOf[order](), "{\n \"ä\": 1,}", []string{"2:9 this is not JSON"}},
		{typeOf[order](), `{} {}`, []string{"1:4 this is not JSON"}},
		{typeOf[order](), `{"custmer": 1}`, []string{`1:2 the handler does not know the field "custmer"`}},
		{typeOf[order](), "{\"a\": {},\n\"items\": [{\"sku\": \"x\"}, {\"sku\": \"y\", \"a/b\": 1}], \"a\": 2}", []string{`1:2 the handler does not know the field "a"`, `2:38 the handler does not know the field "items.1.a/b"`, `2:50`}},
		{typeOf[order](), `{"x": 1, "customer": "1"}`, []string{`"x"`, `1:22 the field "customer" is a text, but the handler takes the type int`}},
		{typeOf[order](), `{"customer": 1.5}`, []string{`1:14 the field "customer" is not a valid int`}},
		{typeOf[order](), `{"when": "today"}`, []string{`1:10 the field "when" is not a valid time.Time`}},
		{typeOf[order](), `{"color": "blue"}`, []string{`only red is in stock`}},
		{typeOf[order](), `{"color": "black"}`, []string{`panics on this payload: too dark`}},
		{typeOf[order](), `[1]`, []string{`1:1 the payload is a list`}},
		{typeOf[*order](), `{"custmer": 1}`, []string{`"custmer"`}},
		{typeOf[string](), `hello`, []string{`1:1 this is not JSON`}},
		{typeOf[struct{}](), `{"a": 1}`, []string{`"a"`}},
		{typeOf[any](), `{"a": 1}`, nil},
		{typeOf[json.RawMessage](), `{"a": 1}`, nil},
		{typeOf[renamed](), `{"client": 0, "customer": 0}`, nil},
		{typeOf[renamed](), `{"client": 1, "custmer": 1}`, []string{`1:15 the handler does not know the field "custmer"`}},
		{typeOf[renamed](), `{"client": "x"}`, []string{`cannot unmarshal string`}},
		{&bridge.PayloadType{}, ` {} `, nil},
		{&bridge.PayloadType{}, `{"a": 1}`, []string{"takes no payload"}},
	} {
		found := Against(test.of, []byte(test.payload))
		isRight := len(found) == len(test.want)
		for i, m := range found {
			isRight = isRight && strings.Contains(fmt.Sprintf("%d:%d %s", m.Line, m.Column, m.Detail), test.want[i])
		}
		if !isRight {
			t.Errorf("%v, %s: %+v, want %q", test.of.Type, test.payload, found, test.want)
		}
	}
}

func FuzzAgainst(f *testing.F) {
	for _, seed := range []string{`{"customer": 1`, `{"a": 1, "items": [{"b": 2}], "a": {}}`, `{"items": [], "items": [{"x": 1}]}`, `{"client": 1, "": 2}`, "{\"\xff\": 1}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		if len(payload) == 0 || strings.Contains(string(payload), "black") {
			return
		}
		if found := Syntax(payload); (found == nil) != json.Valid(payload) {
			t.Errorf("syntax: %+v", found)
		}
		for _, of := range []*bridge.PayloadType{typeOf[order](), typeOf[renamed]()} {
			found := Against(of, payload)
			if len(found) == 0 && of.Decode(payload) != nil || strings.Contains(fmt.Sprint(found), "runtime error") {
				t.Errorf("%v: %+v", of.Type, found)
			}
		}
	})
}
