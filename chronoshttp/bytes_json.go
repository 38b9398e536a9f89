package chronoshttp

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"unicode/utf8"
)

// Payloads and outputs are bytes. Most are text, and are written as such; what is
// no UTF-8 is written in base64, in a field of its own.

// asText returns bytes for a JSON answer: as text if they are valid UTF-8, and otherwise in base64.
func asText(b []byte) (text *string, encoded string) {
	switch {
	case len(b) == 0:
		return nil, ""
	case utf8.Valid(b):
		s := string(b)
		return &s, ""
	}
	return nil, base64.StdEncoding.EncodeToString(b)
}

// payloadFrom returns the payload that a request gives as a text, as a JSON value or as base64. It returns nil if the
// request gives no payload, and an empty slice for an empty text.
func payloadFrom(field string, text *string, value json.RawMessage, encoded string) ([]byte, error) {
	hasValue := value != nil && string(value) != "null" // in every field, null means none
	switch {
	case hasValue && (text != nil || encoded != ""):
		return nil, invalid(field+"_json", "excludes "+field+" and "+field+"_base64; set one")
	case hasValue:
		var compact bytes.Buffer
		err := json.Compact(&compact, value)
		return compact.Bytes(), err
	case text != nil && encoded != "":
		return nil, invalid(field, "and "+field+"_base64 exclude each other; set one")
	case text != nil:
		return []byte(*text), nil
	case encoded == "":
		return nil, nil
	}
	b, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil, invalid(field+"_base64", "is not base64 (the standard alphabet, with padding)")
	}
	return b, nil
}
