package main

import (
	"bytes"
	"encoding/json"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/chronos-go/chronos/jobfile"
)

// A Job does not know where it was written. So if a file has been read and there is something to say
// about its jobs, the functions here read it again to find them.

// place is where a value stands in a file.
type place struct {
	line, column int
	text         string           // of a text
	fields       map[string]place // of an object
}

// find returns the place of a path such as retry.max_attempts, or else of the nearest object around it.
func (p place) find(path string) place {
	for name := range strings.SplitSeq(path, ".") {
		for _, written := range []string{name, name + "_json", name + "_base64", ""} { // a payload has three names
			if written == "" {
				return p
			}
			if field, ok := p.fields[written]; ok {
				p = field
				break
			}
		}
	}
	return p
}

// fieldDepth is how deep the fields of a job are nested.
const fieldDepth = 2

// placesInJSON returns the places of the wanted jobs in a valid file, by their index.
func placesInJSON(text []byte, wanted map[int]bool) map[int]place {
	r := jsonPlaces{text: text, dec: json.NewDecoder(bytes.NewReader(text)), line: 1}
	r.dec.UseNumber()
	for range 3 { // { "jobs" [
		_, _ = r.dec.Token()
	}
	places := map[int]place{}
	for i := 0; r.dec.More() && len(places) < len(wanted); i++ {
		if wanted[i] {
			places[i] = r.read(fieldDepth)
		} else {
			r.read(0)
		}
	}
	return places
}

type jsonPlaces struct {
	text                    []byte
	dec                     *json.Decoder
	offset, line, lineStart int
}

// read reads the next value, with its fields down to depth.
func (r *jsonPlaces) read(depth int) place {
	for ; r.offset < int(r.dec.InputOffset()) || strings.IndexByte(" \t\r\n,:", r.text[r.offset]) >= 0; r.offset++ {
		if r.text[r.offset] == '\n' {
			r.line++
			r.lineStart = r.offset + 1
		}
	}
	p := place{line: r.line, column: r.offset - r.lineStart + 1}
	switch first := r.text[r.offset]; { // the file is valid, so there are no errors
	case first == '"':
		_ = r.dec.Decode(&p.text)
	case first != '{' || depth == 0:
		_ = r.dec.Decode(new(json.RawMessage))
	default:
		p.fields = map[string]place{}
		for _, _ = r.dec.Token(); r.dec.More(); {
			token, _ := r.dec.Token()
			name, _ := token.(string)
			p.fields[name] = r.read(depth - 1)
		}
		_, _ = r.dec.Token()
	}
	return p
}

// placesInYAML is placesInJSON for YAML.
func placesInYAML(text []byte, wanted map[int]bool) map[int]place {
	var file struct{ Jobs []yaml.Node }
	if json.Valid(text) && bytes.HasPrefix(bytes.TrimLeft(text, "{ \t\r\n"), []byte(`"jobs"`)) {
		return placesInJSON(text, wanted) // it may be too large for YAML
	}
	for documents := yaml.NewDecoder(bytes.NewReader(text)); file.Jobs == nil; { // the first may be empty
		if documents.Decode(&file) != nil {
			return nil
		}
	}
	places := map[int]place{}
	for i := range file.Jobs {
		if wanted[i] {
			places[i] = placeOfNode(&file.Jobs[i], fieldDepth)
		}
	}
	return places
}

// placeOfNode returns the place of a node, with its fields down to depth.
func placeOfNode(n *yaml.Node, depth int) place {
	p := place{line: n.Line, column: n.Column}
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	p.text = n.Value
	var fields map[string]yaml.Node // decoding resolves <<
	if depth > 0 && n.Kind == yaml.MappingNode && n.Decode(&fields) == nil {
		p.fields = map[string]place{}
		for name, field := range fields {
			p.fields[name] = placeOfNode(&field, depth-1)
		}
	}
	return p
}

// placesInCrontab is placesInJSON for a crontab, whose jobs are in the order of their lines.
func placesInCrontab(text []byte, wanted map[int]bool, o jobfile.CrontabOptions) map[int]place {
	places := map[int]place{}
	number := 0
	index := 0
	for line := range bytes.Lines(text) {
		number++
		if jobs, _, _ := jobfile.ParseCrontab(bytes.NewReader(line), o); len(jobs) == 1 {
			places[index] = place{line: number}
			index++
		}
	}
	for index := range places {
		if !wanted[index] {
			delete(places, index)
		}
	}
	return places
}
