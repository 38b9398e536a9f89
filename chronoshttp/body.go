package chronoshttp

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"
)

// anyJSON accepts all that the grammar of JSON allows, including a repeated name and half a character.
var anyJSON = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

var bodyOptions = json.JoinOptions(
	json.RejectUnknownMembers(true),
	// Names and times are read as leniently as by encoding/json.
	json.MatchCaseInsensitiveNames(true), jsonv1.MatchCaseSensitiveDelimiter(true), jsonv1.ParseTimeWithLooseRFC3339(true),
	// Only the handler interprets a payload, so it is taken as it is.
	json.WithUnmarshalers(json.UnmarshalFromFunc(func(dec *jsontext.Decoder, payload *jsontext.Value) error {
		return json.UnmarshalDecode(dec, payload, anyJSON, json.WithUnmarshalers(nil))
	})),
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
	if err := checkUTF8(body, params["charset"]); err != nil {
		return err
	}
	body = bytes.TrimPrefix(body, []byte("\ufeff")) // editors on Windows begin a file with a byte-order mark
	entries, err := countEntries(body, entriesMax(c.h.config.MaxBody))
	if err != nil {
		return err
	}
	if err := c.enterTurn(int64(len(c.body))+entries*entryWeight, int64(len(c.body))); err != nil {
		return err
	}
	if err := c.refuseIfLate(); err != nil {
		return err
	}
	if err := json.Unmarshal(body, into, bodyOptions); err != nil {
		return decodingProblem(err)
	}
	return c.checkFilterIn(into)
}

// checkUTF8 refuses a body that has, or names, another encoding. Some clients name ISO-8859-1 unasked, which means the same
// as long as the body is ASCII.
func checkUTF8(body []byte, charset string) error {
	namesOther := !slices.Contains([]string{"", "utf-8", "utf8", "us-ascii"}, strings.ToLower(charset))
	if namesOther && slices.ContainsFunc(body, func(b byte) bool { return b >= utf8.RuneSelf }) {
		return problem{
			Status: http.StatusUnsupportedMediaType, Code: codeMediaType,
			Detail: fmt.Sprintf("the charset %.40q is not supported; encode the body as UTF-8, and send Content-Type: application/json", charset),
		}
	}
	for i := 0; i < len(body); {
		r, n := utf8.DecodeRune(body[i:])
		if r == utf8.RuneError && n == 1 {
			return invalid("body", fmt.Sprintf("is not UTF-8 (at byte %d); encode it as UTF-8", i))
		}
		i += n
	}
	return nil
}
