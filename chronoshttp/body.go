package chronoshttp

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/jobfile"
)

// readBody decodes the JSON body of a request, and refuses fields that the call does not know. An
// empty body is left as it is if the call allows that.
func (c *call) readBody(into any) error {
	if err := c.receiveBody(); err != nil {
		return err
	}
	body := c.body
	if len(body) == 0 && c.route.empty {
		return c.refuseIfLate()
	}
	media, params, err := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	if err != nil || media != "application/json" {
		return problem{Status: http.StatusUnsupportedMediaType, Code: codeMediaType, Detail: "send Content-Type: application/json"}
	}
	if body, err = utf8Body(body, params["charset"]); err != nil {
		return err
	}
	entries, err := checkBody(body, reflect.TypeOf(into), entriesMax(c.h.config.MaxBody))
	if err != nil {
		return err
	}
	if err := c.enterTurn(int64(len(c.body))+entries*entryWeight, int64(len(c.body)+len(body))); err != nil {
		return err
	}
	if err := c.refuseIfLate(); err != nil {
		return err
	}
	if err := json.Unmarshal(body, into); err != nil {
		return bodyProblem(body, err)
	}
	return c.checkFilterIn(into)
}

// utf8Body converts a body to UTF-8. It knows the most common encodings.
func utf8Body(body []byte, charset string) ([]byte, error) {
	switch strings.ToLower(charset) {
	case "", "utf-8", "utf8", "us-ascii", "utf-16", "utf-16le", "utf-16be":
		var err error
		if body, err = jobfile.ReadText(bytes.NewReader(body)); err != nil {
			return nil, invalid("body", "cannot be read; send up to 64 MiB of UTF-8")
		}
	case "iso-8859-1", "latin1":
		out := make([]byte, 0, len(body))
		for _, b := range body {
			out = utf8.AppendRune(out, rune(b))
		}
		return out, nil
	case "windows-1252", "cp1252":
		return fromWindows1252(body), nil
	default:
		return nil, problem{Status: http.StatusUnsupportedMediaType, Code: codeMediaType, Detail: fmt.Sprintf("the charset %.40q is unknown here; send UTF-8", charset)}
	}
	for i := 0; i < len(body); {
		r, n := utf8.DecodeRune(body[i:])
		if r == utf8.RuneError && n == 1 {
			return nil, invalid("body", fmt.Sprintf("is not UTF-8 (at byte %d); encode it as UTF-8, or name its charset in Content-Type", i))
		}
		i += n
	}
	return body, nil
}

// fromWindows1252 converts the encoding of Western Windows, which is Latin-1 but for 32 characters.
func fromWindows1252(body []byte) (out []byte) {
	others := []rune("€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ")
	for _, b := range body {
		r := rune(b)
		if 0x80 <= b && b < 0xa0 {
			r = others[b-0x80]
		}
		out = utf8.AppendRune(out, r)
	}
	return out
}

// bodyCheck walks over a body beside the type that it is decoded into. encoding/json alone
// takes a name twice, and does not say in which field a time or a duration is wrong. What
// it says quotes nothing of the body: secrets may be in there.
type bodyCheck struct {
	body       []byte
	dec        *json.Decoder
	entriesMax int
	entries    int64 // of all lists and maps so far
}

// entriesMax returns how many objects a list in a body may have, and how many entries a map: 10,000 for each MiB
// that is allowed. An empty object has two bytes, and needs thousands by the time that it is answered.
func entriesMax(maxBody int64) int {
	const perMiB, mostMiB = 10_000, 1_000
	return perMiB * int(min(1+(maxBody-1)>>20, mostMiB))
}

// tooMany refuses a list or map with more than entriesMax entries.
func (c *bodyCheck) tooMany(path string) error {
	return problem{
		Status: http.StatusRequestEntityTooLarge, Code: codeTooLarge,
		Detail: fmt.Sprintf("%s may have %d entries; send fewer in each request", path, c.entriesMax),
	}
}

// readToken reads the next token. It refuses an unpaired surrogate such as \ud800. encoding/json
// silently decodes that to U+FFFD, so the token then has more of those than its source.
func (c *bodyCheck) readToken(path string) (json.Token, error) {
	from := c.dec.InputOffset()
	token, err := c.dec.Token()
	if text, _ := token.(string); strings.Contains(text, "\ufffd") {
		written := strings.ToLower(string(c.body[from:c.dec.InputOffset()]))
		if strings.Count(text, "\ufffd") > strings.Count(written, "\ufffd")+strings.Count(written, `\ufffd`) {
			return nil, invalid(cmp.Or(path, "body"), `has half a character (\ud800 to \udfff without its partner); complete or remove it`)
		}
	}
	return token, err
}

// checkBody checks that a body is exactly one JSON value that fits type t, and counts the entries of its lists and maps.
func checkBody(body []byte, t reflect.Type, entriesMax int) (entries int64, err error) {
	c := bodyCheck{body: body, entriesMax: entriesMax, dec: json.NewDecoder(bytes.NewReader(body))}
	c.dec.UseNumber()
	if err := c.checkValue("", t); err != nil {
		return 0, bodyProblem(body, err)
	}
	if _, err := c.dec.Token(); !errors.Is(err, io.EOF) {
		return 0, invalid("body", "has something behind its JSON value")
	}
	return c.entries, nil
}

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[apijson.Duration]()
	rawType      = reflect.TypeFor[json.RawMessage]()
	textType     = reflect.TypeFor[encoding.TextUnmarshaler]()
)

// checkValue checks that the next JSON value, with all that is in it, can be decoded into type t.
// null fits every type.
func (c *bodyCheck) checkValue(path string, t reflect.Type) error {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t == rawType { // it is the caller's own, and the decoder limits its depth
		return c.dec.Decode(new(json.RawMessage))
	}
	token, err := c.readToken(path)
	if err != nil {
		return err
	}
	if token != nil {
		if err := checkToken(cmp.Or(path, "body"), token, t); err != nil {
			return err
		}
	}
	switch token {
	case json.Delim('{'):
		return c.checkObject(path, t)
	case json.Delim('['):
		return c.checkList(path, t)
	}
	return nil
}

// checkToken checks that the first token of a JSON value fits type t, and that a time or duration
// can be parsed. Its errors name the field, and say what to write.
func checkToken(name string, token json.Token, t reflect.Type) error {
	if want := kindFor(t); kindOf(token) != want {
		if t == durationType && kindOf(token) == "a number" {
			return invalid(name, `has no unit; write it as text, such as "90s" or "5m"`)
		}
		if name == "payload" || strings.HasSuffix(name, ".payload") {
			return invalid(name, fmt.Sprintf("is %s where a text is wanted; send a JSON value as payload_json", kindOf(token)))
		}
		return invalid(name, fmt.Sprintf("is %s where %s is wanted", kindOf(token), want))
	}
	if n, _ := token.(json.Number); strings.ContainsAny(string(n), ".eE") && t.Kind() != reflect.Float64 {
		return invalid(name, "is not a whole number; write it without a decimal point or an exponent")
	}
	if text, _ := token.(string); t == timeType {
		if _, err := time.Parse(time.RFC3339Nano, text); err != nil {
			return invalid(name, "needs RFC 3339, as in 2026-01-02T15:04:05Z")
		}
	} else if t == durationType {
		if _, err := jobfile.ParseDuration(text); err != nil {
			return invalid(name, "is not a duration; write it like 90s, 5m or 1h30m")
		}
	}
	return nil
}

// kindFor returns the kind of JSON value that a type is decoded from, for error texts.
func kindFor(t reflect.Type) string {
	if t == timeType || reflect.PointerTo(t).Implements(textType) || (t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8) {
		return "a text"
	}
	switch t.Kind() {
	case reflect.String:
		return "a text"
	case reflect.Bool:
		return "true or false"
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Slice, reflect.Array:
		return "a list"
	}
	return "a number"
}

// kindOf returns what kind of JSON value a token begins, for error texts.
func kindOf(token json.Token) string {
	switch token := token.(type) {
	case string:
		return "a text"
	case bool:
		return "true or false"
	case json.Delim:
		if token == '{' {
			return "an object"
		}
		return "a list"
	}
	return "a number"
}

// checkList checks the items of a JSON list against the element type of t, and reads the closing
// bracket.
func (c *bodyCheck) checkList(path string, t reflect.Type) error {
	for i := 0; c.dec.More(); i++ {
		if i == c.entriesMax && kindFor(t.Elem()) == "an object" {
			return c.tooMany(path)
		}
		c.entries++
		if err := c.checkValue(fmt.Sprintf("%s[%d]", path, i), t.Elem()); err != nil {
			return err
		}
	}
	_, err := c.dec.Token()
	return err
}

// checkObject checks the fields of a JSON object against t, and reads the closing brace. It refuses
// names that occur twice and, if t is a struct, names that it lacks.
func (c *bodyCheck) checkObject(path string, t reflect.Type) error {
	seen := map[string]bool{}
	for c.dec.More() {
		if len(seen) == c.entriesMax {
			return c.tooMany(path)
		}
		token, err := c.readToken(path)
		if err != nil {
			return err
		}
		name, _ := token.(string)
		fieldPath := strings.TrimPrefix(path+"."+bridge.Shorten(name), ".") // each entry below it copies the path
		var valueType reflect.Type
		if t.Kind() == reflect.Struct {
			name = strings.ToUpper(name) // encoding/json ignores the case of fields
			var known bool
			valueType, known = fieldType(t, name)
			if !known {
				return invalid(fieldPath, "is not a field of this call")
			}
		} else {
			valueType = t.Elem()
			c.entries++
		}
		if seen[name] {
			return invalid(fieldPath, "appears twice; leave one of them out")
		}
		seen[name] = true
		if err := c.checkValue(fieldPath, valueType); err != nil {
			return err
		}
	}
	_, err := c.dec.Token()
	return err
}

// fieldType returns the type of the struct field that a JSON name is decoded into.
func fieldType(t reflect.Type, name string) (reflect.Type, bool) {
	for f := range t.Fields() {
		tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous && tag == "" {
			if inner, ok := fieldType(f.Type, name); ok {
				return inner, true
			}
		}
		if strings.EqualFold(tag, name) && tag != "-" {
			return f.Type, true
		}
	}
	return nil, false
}

// bodyProblem explains why a body cannot be decoded.
func bodyProblem(body []byte, err error) error {
	var p problem
	var syntax *json.SyntaxError
	switch {
	case errors.As(err, &p):
		return p
	case errors.As(err, &syntax):
		return invalid("body", fmt.Sprintf("is not JSON (at byte %d)", syntaxErrorAt(body)))
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return invalid("body", "is cut off")
	}
	var kind *json.UnmarshalTypeError
	if errors.As(err, &kind) && kind.Field != "" {
		return invalid(kind.Field, "is out of range")
	}
	return invalid("body", "is not what this call takes")
}

// syntaxErrorAt returns the offset of the character at which a body stops being JSON. It reads the body again,
// because with GOEXPERIMENT=nojsonv2, the offset in an error of a Decoder leaves out the delimiters that Token has read.
func syntaxErrorAt(body []byte) int {
	var syntax *json.SyntaxError
	if !errors.As(json.Unmarshal(body, new(json.RawMessage)), &syntax) {
		return len(body)
	}
	// The offset lies behind the character's last byte, or with that setting behind its first.
	_, size := utf8.DecodeLastRune(body[:min(int(syntax.Offset), len(body))])
	return int(syntax.Offset) - size
}
