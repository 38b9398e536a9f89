package link

import (
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
)

func TestReadFrameRefusesWrongLengths(t *testing.T) {
	if _, err := ReadFrame(strings.NewReader("\x7f\xff\xff\xff" + strings.Repeat("x", 100))); !errors.Is(err, ErrFrame) {
		t.Errorf("a frame of 2 GB: %v", err)
	}
	if _, err := ReadFrame(strings.NewReader("\x00\x00\x00\x01" + strings.Repeat("x", 100))); !errors.Is(err, ErrFrame) {
		t.Errorf("a frame shorter than its head: %v", err)
	}
}

// Nodes of different releases exchange frames, so the bytes must stay.
func TestFrameBytes(t *testing.T) {
	frame := Frame{Number: 0x0102, Code: 7, Body: []byte("body")}
	const want = "\x00\x00\x00\x0d" + "\x00\x00\x00\x00\x00\x00\x01\x02" + "\x07" + "body"
	if got := string(frame.Encode()); got != want {
		t.Errorf("encoded as %q, want %q", got, want)
	}
	if got, err := ReadFrame(strings.NewReader(want)); err != nil || !reflect.DeepEqual(got, frame) {
		t.Errorf("read as %+v, %v", got, err)
	}
	if _, err := ReadFrame(strings.NewReader(want[:len(want)-1])); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a frame that breaks off: %v", err)
	}
}
