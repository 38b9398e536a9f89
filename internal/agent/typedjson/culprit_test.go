package typedjson

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"strings"
	"testing"
	"time"
)

var errIBAN = errors.New("no IBAN")

// An iban quotes its value in its errors, as many types do.
type iban struct{ Text string }

func (i *iban) UnmarshalJSON(data []byte) error { return fmt.Errorf("%w: %s", errIBAN, data) }

func (i *iban) MarshalJSON() ([]byte, error) {
	if i.Text == "" {
		return []byte("null"), nil
	}
	return nil, fmt.Errorf("%w: %s", errIBAN, i.Text)
}

type Audit struct {
	At time.Time `json:"created_at,omitzero"`
}

type customer struct {
	*Audit
	Age     int8
	PIN     int `json:"pin,string"`
	Account iban
	Host    netip.Addr
	Debt    *big.Int
	Rate    float64
	Amount  json.Number
	Photo   []byte
	Scores  map[int]int
	Friends map[string][]*customer `json:"friends"`
	Extra   any
	Ignored func() `json:"-"`
	secret  float64
}

var undecodable = map[string]string{
	`4711`:                      "cannot unmarshal number",
	`{"Age": 4711}`:             "cannot unmarshal number into field Age of type int8",
	`{"age": "4711"}`:           "cannot unmarshal string into field Age of type int8",
	`{"Age": 1, "Rate": true}`:  "cannot unmarshal bool into field Rate of type float64",
	`{"Age": 4711, "Age": 1}`:   "cannot unmarshal number into field Age of type int8",
	`{"pin": "x4711"}`:          "cannot unmarshal string into field pin of type int",
	`{"created_at": "4711"}`:    "cannot unmarshal string into field created_at of type time.Time",
	`{"Account":{"Text":4711}}`: "cannot unmarshal object into field Account of type typedjson.iban",
	`{"Account": null}`:         "cannot unmarshal null into field Account of type typedjson.iban",
	`{"Host": "4711"}`:          "cannot unmarshal string into field Host of type netip.Addr",
	`{"Debt": [4711]}`:          "cannot unmarshal array into field Debt of type big.Int",
	`{"Amount": "x4711"}`:       "cannot unmarshal string into field Amount of type json.Number",
	`{"Photo": "!4711"}`:        "cannot unmarshal string into field Photo of type []uint8",
	`{"Scores": {"x4711": 1}}`:  "cannot unmarshal object into field Scores of type map[int]int",
	`{"Extra":{"4711":1e4711}}`: "cannot unmarshal object into field Extra of type interface {}",
	`{"4711": 1}`:               "the object has no field of that type",
	`{"Age": x4711}`:            "it is not JSON (at byte 9)",

	`{"friends": {"a": [], "4711": [{}, {"Age": 4711}]}}`: "cannot unmarshal number into field friends[*][1].Age of type int8",
}

func TestDecodeNamesTheFieldAndNoValue(t *testing.T) {
	for data, want := range undecodable {
		if _, err := Decode[customer]([]byte(data)); fmt.Sprint(err) != "is not a typedjson.customer: "+want {
			t.Errorf("%s: got %q, want %q", data, err, want)
		}
	}
}

func TestDecodeKeepsTheCause(t *testing.T) {
	if _, err := Decode[customer]([]byte(`{"Account": 1}`)); !errors.Is(err, errIBAN) {
		t.Errorf("%v does not match the error of the type", err)
	}
	_, err := Decode[customer]([]byte(`{"Age": ""}`))
	if _, ok := errors.AsType[*json.UnmarshalTypeError](err); !ok {
		t.Errorf("%v does not match the error of encoding/json", err)
	}
}

func TestEncodeNamesTheFieldAndNoValue(t *testing.T) {
	for want, value := range map[string]customer{
		"field Rate of type float64":                         {Rate: math.NaN()},
		"field Amount of type json.Number":                   {Amount: "x4711"},
		"field created_at of type time.Time":                 {Audit: &Audit{At: time.Date(14711, 1, 1, 0, 0, 0, 0, time.UTC)}},
		"field Extra[*] of type chan int":                    {Extra: map[string]any{"4711": make(chan int)}, secret: math.NaN()},
		"field Extra of type jsontext.Value":                 {Extra: json.RawMessage("x4711")},
		"field friends[*][1].Account of type typedjson.iban": {Friends: map[string][]*customer{"4711": {nil, {Account: iban{"4711"}}}}},
	} {
		want = strings.Replace(want, "jsontext.Value", fmt.Sprintf("%T", json.RawMessage{}), 1)
		if _, err := Encode(&value); fmt.Sprint(err) != "cannot be stored as JSON: cannot marshal "+want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
	if _, err := Encode(&iban{"4711"}); fmt.Sprint(err) != "cannot be stored as JSON: cannot marshal a value of type typedjson.iban" {
		t.Errorf("got %q", err)
	}
}

func TestDeepValuesGiveShortErrors(t *testing.T) {
	type chain struct{ Next *chain }
	circle := &chain{}
	circle.Next = circle
	_, ofCircle := Encode(circle)
	_, ofDepth := Decode[chain]([]byte(strings.Repeat(`{"Next":`, 5000) + "1" + strings.Repeat("}", 5000)))
	for _, err := range []error{ofCircle, ofDepth} {
		if err == nil || len(err.Error()) > 300 {
			t.Errorf("got %.400v", err)
		}
	}
}

func FuzzDecodeQuotesNothing(f *testing.F) {
	for data := range undecodable {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data string) {
		_, err := Decode[customer]([]byte(data))
		if err != nil && len(data) < 4000 && strings.Contains(err.Error(), "4711") { // no position is as high
			t.Errorf("%q gives %v", data, err)
		}
	})
}

func TestEncodeBlamesNoOmittedField(t *testing.T) {
	_, err := Encode(&struct {
		F func() `json:",omitzero"`
		N float64
	}{N: math.NaN()})
	if want := "cannot be stored as JSON: cannot marshal field N of type float64"; fmt.Sprint(err) != want {
		t.Error(err)
	}
}
