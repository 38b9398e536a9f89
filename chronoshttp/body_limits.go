package chronoshttp

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

const (
	// maxItemPayload is the limit of chronos.TriggerRequest.Payload.
	maxItemPayload = 1_000_000
	// defaultMaxTriggerBody takes the largest payload even if each of its bytes is an escape such as \u003c.
	defaultMaxTriggerBody = 6 << 20
)

// maxBody returns how many bytes the body of the request may have.
func (c *call) maxBody() int64 {
	if c.route.triggers {
		return c.h.maxTriggerBody
	}
	return c.h.config.MaxBody
}

// bodyTooLarge refuses a body of more than limit bytes.
func (c *call) bodyTooLarge(limit int64) error {
	detail := fmt.Sprintf("the body may have %d bytes (Config.MaxBody)", limit)
	if c.route.triggers {
		detail += fmt.Sprintf(", and a payload %d; send fewer items, or store the data elsewhere and pass a reference", maxItemPayload)
	}
	return problem{Status: http.StatusRequestEntityTooLarge, Code: codeTooLarge, Detail: detail}
}

// entriesMax returns how many objects a list in a body may have, and how many entries a map: 10,000 for each MiB
// that is allowed. An empty object has two bytes, and needs thousands by the time that it is answered.
func entriesMax(maxBody int64) int64 {
	const perMiB, mostMiB = 10_000, 1_000
	return perMiB * min(1+(maxBody-1)>>20, mostMiB)
}

// countEntries counts the entries of a body's lists and maps, which tell how much memory the decoded body will need.
// It refuses a body that is not one JSON value, or that has a longer list of objects or a larger map than limit.
func countEntries(body []byte, limit int64) (entries int64, err error) {
	const fieldsMax = 32 // up to this size, an object counts as a struct, whose fields need no memory of their own

	dec := jsontext.NewDecoder(bytes.NewBuffer(body), anyJSON)
	for {
		in, read := dec.StackIndex(dec.StackDepth()) // in an object, both names and values count
		token, err := dec.ReadToken()
		if err != nil {
			return 0, syntaxProblem(err)
		}
		switch kind := token.Kind(); {
		case kind == ']' || kind == '}':
		case in == '[':
			entries++
			if read >= limit && (kind == '{' || kind == 'n') { // null becomes an empty struct
				return 0, tooManyEntries(dec, limit)
			}
		case in == '{' && read%2 == 0:
			if read/2 >= limit {
				return 0, tooManyEntries(dec, limit)
			}
			if read/2 >= fieldsMax {
				entries++
			}
			if strings.EqualFold(token.String(), "payload_json") { // it stays bytes
				if err := dec.SkipValue(); err != nil {
					return 0, syntaxProblem(err)
				}
			}
		}
		if dec.StackDepth() == 0 {
			break
		}
	}
	if _, err := dec.ReadToken(); !errors.Is(err, io.EOF) {
		return 0, invalid("body", "has something behind its JSON value")
	}
	return entries, nil
}

// tooManyEntries refuses the list or map whose entry dec has just begun to read.
func tooManyEntries(dec *jsontext.Decoder, limit int64) error {
	return problem{
		Status: http.StatusRequestEntityTooLarge, Code: codeTooLarge,
		Detail: fmt.Sprintf("%s may have %d entries; send fewer in each request", fieldAt(dec.StackPointer().Parent()), limit),
	}
}
