package yaml

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/jobfile"
)

const (
	maxDepth = 100
	// maxAliased bounds the values that aliases may come to: a short file can name a list
	// of lists of lists a thousand times each.
	maxAliased = 1_000_000
	// maxRepeated bounds how many bytes of text aliases may repeat: a payload_json that
	// names one long text over and over is all written out.
	maxRepeated = 64 << 20
)

// Parse reads jobs from YAML. The fields and the checks are those of jobfile.Parse. All problems
// are in one *jobfile.Error.
func Parse(r io.Reader, o jobfile.Options) ([]chronos.Job, error) {
	b, err := jobfile.ReadText(r)
	if err != nil {
		return nil, err
	}
	if !utf8.Valid(b) { // the JSON parser reports the line of the invalid byte
		return jobfile.ParseWith(bytes.NewReader(b), o)
	}
	top, err := document(b)
	if err != nil && json.Valid(b) { // JSON that is too large for YAML, or has an escape that its parser refuses: "\ud83d\ude80" or "\/"
		return jobfile.ParseWith(bytes.NewReader(b), o)
	}
	if err != nil {
		return nil, err
	}
	c := &converter{anchors: map[*yaml.Node]*anchored{}}
	v, err := c.value(top, 0)
	if err != nil {
		return nil, err
	}
	jobs, err := jobfile.Decode(withoutExtras(v), o)
	addSpaceHints(err, b)
	return jobs, err
}

// document parses a text that has exactly one YAML document with content.
func document(text []byte) (*yaml.Node, error) {
	if err := checkSize(text); err != nil {
		return nil, err
	}
	dec := yaml.NewDecoder(bytes.NewReader(text))
	var top *yaml.Node
	for {
		var doc yaml.Node
		switch err := dec.Decode(&doc); {
		case errors.Is(err, io.EOF) && top == nil:
			return nil, problem(nil, "is empty; no jobs at all are written as jobs: []")
		case errors.Is(err, io.EOF):
			return top, nil
		case err != nil:
			return nil, syntaxProblem(err, text)
		case doc.Content[0].ShortTag() == "!!null": // templates leave empty documents
		case top != nil:
			return nil, problem(&doc, "has a second document (---); a file is one, with the list jobs")
		default:
			top = doc.Content[0]
		}
	}
}

var lineOf = regexp.MustCompile(`^yaml: (?:line (\d+): )?`)

// syntaxProblem converts an error of the YAML parser to a problem, with the line number from its
// text.
func syntaxProblem(err error, file []byte) error {
	text := err.Error()
	m := lineOf.FindStringSubmatch(text)
	if m == nil {
		return problem(nil, "is not YAML: %s", text)
	}
	line, _ := strconv.Atoi(m[1])
	return problem(&yaml.Node{Line: line}, "is not YAML: %s; %s", text[len(m[0]):], syntaxHint(file, line))
}

func problem(n *yaml.Node, format string, args ...any) error {
	p := jobfile.Problem{Reason: fmt.Sprintf(format, args...)}
	if n != nil {
		p.Line = n.Line
		p.Column = n.Column
	}
	return &jobfile.Error{Problems: []jobfile.Problem{p}}
}

// withoutExtras drops the top-level fields that begin with "x-". Files use them to define anchors.
func withoutExtras(v jobfile.Value) jobfile.Value {
	var kept []jobfile.Field
	for _, f := range v.Fields {
		if !strings.HasPrefix(f.Name, "x-") {
			kept = append(kept, f)
		}
	}
	v.Fields = kept
	return v
}

// converter makes values of nodes.
type converter struct {
	valueCount    int
	aliasedValues int // of those, what stands there by an alias
	byteCount     int // of texts and names
	aliasedBytes  int // of those, what stands there by an alias
	anchors       map[*yaml.Node]*anchored
}

// anchored is what an alias stands for, once that is known.
type anchored struct {
	value                 jobfile.Value
	valueCount, byteCount int
	complete              bool
}

// value converts a YAML node. If the node has an anchor (&name), it saves the result for aliases
// (*name) to reuse. It also saves how many values and bytes the node contains, because each alias
// counts them against the size limits.
func (c *converter) value(n *yaml.Node, depth int) (jobfile.Value, error) {
	if n.Anchor == "" {
		return c.convertNode(n, depth)
	}
	anchor := &anchored{}
	valuesBefore := c.valueCount
	bytesBefore := c.byteCount
	c.anchors[n] = anchor
	v, err := c.convertNode(n, depth)
	anchor.value = v
	anchor.valueCount = c.valueCount - valuesBefore
	anchor.byteCount = c.byteCount - bytesBefore
	anchor.complete = true // until now, an alias to this node would be a cycle
	return v, err
}

// convertNode converts a YAML node and its children to a jobfile.Value, and limits the nesting depth.
// It drops each child that it has converted, so that the file is not in memory twice.
func (c *converter) convertNode(n *yaml.Node, depth int) (jobfile.Value, error) {
	c.valueCount++
	if depth > maxDepth {
		return jobfile.Value{}, problem(n, "is nested more than %d deep", maxDepth)
	}
	v := jobfile.Value{Line: n.Line, Column: n.Column}
	var err error
	switch n.Kind {
	case yaml.AliasNode:
		v, err = c.alias(n)
	case yaml.SequenceNode:
		v.Kind = jobfile.List
		v.Items = make([]jobfile.Value, 0, len(n.Content))
		for i, item := range n.Content {
			n.Content[i] = nil
			child, err := c.value(item, depth+1)
			if err != nil {
				return v, err
			}
			v.Items = append(v.Items, child)
		}
	case yaml.MappingNode:
		v.Kind = jobfile.Object
		v.Fields, err = c.fields(n, depth)
	default:
		c.byteCount += len(n.Value)
		err = scalar(n, &v)
	}
	return v, err
}

// alias returns the value of the anchor (&name) that an alias (*name) refers to, with the position
// of the alias. It limits the values and bytes that all aliases repeat, because a small file could
// otherwise expand to fill the memory.
func (c *converter) alias(n *yaml.Node) (jobfile.Value, error) {
	anchor := c.anchors[n.Alias]
	if anchor == nil || !anchor.complete { // an incomplete anchor contains this alias: a cycle
		return jobfile.Value{}, problem(n, "*%.40s is within what it stands for", n.Value)
	}
	c.aliasedValues += anchor.valueCount
	c.valueCount += anchor.valueCount
	if c.aliasedValues > maxAliased {
		return jobfile.Value{}, problem(n, "comes to more than %d values by aliases", maxAliased)
	}
	c.aliasedBytes += anchor.byteCount
	c.byteCount += anchor.byteCount
	if c.aliasedBytes > maxRepeated {
		return jobfile.Value{}, problem(n, "repeats more than %d MiB of text by aliases", maxRepeated>>20)
	}
	v := anchor.value
	v.Line = n.Line
	v.Column = n.Column
	return v, nil
}

// fields converts the fields of a YAML mapping, including those that the key << merges in. The
// mapping's own fields override merged ones.
func (c *converter) fields(n *yaml.Node, depth int) ([]jobfile.Field, error) {
	own := make([]jobfile.Field, 0, len(n.Content)/2)
	merged := []jobfile.Field(nil)
	for i := 0; i+1 < len(n.Content); i += 2 { // keys and values alternate
		key := n.Content[i]
		if key.Kind == yaml.AliasNode {
			key = key.Alias
		}
		c.byteCount += len(key.Value) // for the limit on text that aliases repeat
		if key.Kind != yaml.ScalarNode || key.ShortTag() == "!!null" {
			return nil, problem(n.Content[i], "has a name that is not a text")
		}
		if key.Style == 0 && inName.MatchString(key.Value) { // not in quotes
			return nil, problem(key, "has a wrong space in a name; %s", hintAtSpace(inName, []byte(key.Value), key.Line))
		}
		v, err := c.value(n.Content[i+1], depth+1)
		if err != nil {
			return nil, err
		}
		if key.ShortTag() == "!!merge" {
			more, err := merge(key, v)
			if err != nil {
				return nil, err
			}
			merged = append(merged, more...)
			continue
		}
		own = append(own, jobfile.Field{Name: key.Value, Line: n.Content[i].Line, Column: n.Content[i].Column, Value: v})
	}
	n.Content = nil
	if len(merged) == 0 {
		return own, nil
	}
	seen := map[string]bool{}
	for _, f := range own {
		seen[f.Name] = true
	}
	for _, f := range merged { // among merged fields with the same name, the first wins
		if !seen[f.Name] {
			own = append(own, f)
		}
		seen[f.Name] = true
	}
	return own, nil
}

// merge returns the fields that << adds: those of a mapping, or of a list of mappings.
func merge(key *yaml.Node, v jobfile.Value) (out []jobfile.Field, err error) {
	switch v.Kind {
	case jobfile.Object:
		return v.Fields, nil
	case jobfile.List:
		for _, item := range v.Items {
			if item.Kind != jobfile.Object {
				return nil, problem(key, "<< takes an object, or a list of some")
			}
			out = append(out, item.Fields...)
		}
		return out, nil
	}
	return nil, problem(key, "<< takes an object, or a list of some")
}

// scalar converts a single value. A date stays the text that it was.
func scalar(n *yaml.Node, v *jobfile.Value) error {
	switch n.ShortTag() {
	case "!!null":
		v.Kind = jobfile.Null
		v.Text = n.Value
	case "!!bool":
		var b bool
		if err := n.Decode(&b); err != nil {
			return problem(n, "is not a boolean; write true or false")
		}
		v.Kind = jobfile.Bool
		v.Text = strconv.FormatBool(b)
	case "!!int", "!!float":
		if leadingZero.MatchString(n.Value) {
			return problem(n, "is %.40s, a number that begins with 0, which YAML reads as another one; put a postal code or a phone number in quotes, and write a number without the 0", n.Value)
		}
		if phoneNumber.MatchString(n.Value) {
			return problem(n, "is %.40s, which YAML reads without the +; put a phone number in quotes, and write a number without the +", n.Value)
		}
		text, ok := number(n)
		if !ok {
			return problem(n, "is not a number that JSON has")
		}
		v.Kind = jobfile.Number
		v.Text = text
	case "!!str", "!!timestamp":
		v.Kind = jobfile.String
		v.Text = n.Value
	default:
		return problem(n, "has the tag %.40s; use plain texts, numbers and booleans (bytes are payload_base64)", n.Tag)
	}
	v.Respelled = v.Text != n.Value
	return nil
}

var leadingZero = regexp.MustCompile(`^[-+]?0[0-9_]`)

var phoneNumber = regexp.MustCompile(`^\+[0-9]{10,15}$`)

var plainNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?$`)

// number returns a YAML number in the form that JSON has. It returns false if JSON has none, as for
// infinity.
func number(n *yaml.Node) (string, bool) {
	if plainNumber.MatchString(n.Value) {
		return n.Value, true
	}
	var signed int64
	if n.Decode(&signed) == nil && n.ShortTag() == "!!int" {
		return strconv.FormatInt(signed, 10), true
	}
	var unsigned uint64
	if n.Decode(&unsigned) == nil && n.ShortTag() == "!!int" {
		return strconv.FormatUint(unsigned, 10), true
	}
	var f float64
	if n.Decode(&f) != nil || math.IsInf(f, 0) || math.IsNaN(f) {
		return "", false
	}
	return strconv.FormatFloat(f, 'g', -1, 64), true
}
