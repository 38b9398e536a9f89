package jobfile

import (
	"io"

	"github.com/chronos-go/chronos"
)

// Parse reads jobs from JSON. All problems are in one *Error.
func Parse(r io.Reader) ([]chronos.Job, error) { return ParseWith(r, Options{}) }

// ParseWith is like Parse. The options say where secrets are read from.
func ParseWith(r io.Reader, o Options) ([]chronos.Job, error) {
	b, err := ReadText(r)
	if err != nil {
		return nil, err
	}
	if err := onlyUTF8(b); err != nil {
		return nil, err
	}
	d := newDecoder(o)
	d.memory.keep(len(b))
	v, err := parseJSON(b, d)
	if err != nil {
		return nil, err
	}
	return d.decode(v)
}

// Decode converts a parsed file to jobs. Use it for formats other than JSON.
func Decode(v Value, o Options) ([]chronos.Job, error) {
	d := newDecoder(o)
	size := v.size()
	d.memory.keep(size)
	d.memory.discard(2 * size) // what the parser of the format has left behind
	return d.decode(v)
}
