package jobfile_test

import (
	"encoding/binary"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/jobfile"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// asSaved returns a text as Windows and editors save it.
func asSaved(text string) map[string]string {
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"UTF-8":                 text,
		"without the last end":  strings.TrimSuffix(text, "\n"),
		"Windows":               windows,
		"old Macs":              strings.ReplaceAll(text, "\n", "\r"),
		"UTF-8 with a mark":     "\ufeff" + windows,
		"UTF-16, little-endian": inUTF16(binary.LittleEndian, "\ufeff"+windows),
		"UTF-16, big-endian":    inUTF16(binary.BigEndian, "\ufeff"+text),
	}
}

// unusual has a character of two bytes, one of two units of UTF-16, and the one that decoders put in place of damage.
const unusual = "M\u00fcller \U0001F680 \ufffd"

var formats = map[string]struct {
	text  string
	parse func(file string) ([]chronos.Job, error)
}{
	"JSON": {
		`{"jobs": [` + "\n" + `{"id": "a", "handler": "h", "payload": "` + unusual + `"}]}` + "\n",
		func(file string) ([]chronos.Job, error) { return jobfile.Parse(strings.NewReader(file)) },
	},
	"crontab": {
		"# at night\n30 2 * * * greet " + unusual + "\n",
		func(file string) ([]chronos.Job, error) {
			jobs, _, err := jobfile.ParseCrontab(strings.NewReader(file), jobfile.CrontabOptions{Zone: time.UTC})
			return jobs, err
		},
	},
}

func TestFilesAsSaved(t *testing.T) {
	for format, f := range formats {
		want, err := f.parse(f.text)
		if err != nil || len(want) != 1 || !strings.Contains(string(want[0].Payload), unusual) {
			t.Fatalf("%s: got %+v, %v", format, want, err)
		}
		for name, file := range asSaved(f.text) {
			if jobs, err := f.parse(file); err != nil || !reflect.DeepEqual(jobs, want) {
				t.Errorf("%s, %s: got %+v, %v", format, name, jobs, err)
			}
		}
	}
}

// unreadable returns a text, whose second line has unusual, in forms that must be refused. The keys begin the messages.
func unreadable(text string) map[string][]string {
	le := inUTF16(binary.LittleEndian, "\ufeff"+text)
	be := inUTF16(binary.BigEndian, "\ufeff"+text)
	return map[string][]string{
		"line 1: looks like UTF-16 without a byte-order mark": {le[2:], be[2:]},
		"line 1: is UTF-32": {"\xff\xfe\x00\x00a\x00\x00\x00", "\x00\x00\xfe\xff\x00\x00\x00a"},
		"line 2: has half a character of UTF-16": {
			strings.Replace(le, "\x3d\xd8", "", 1), strings.Replace(be, "\xde\x80", "", 1), le[:len(le)-1],
		},
	}
}

func TestFilesInOtherEncodings(t *testing.T) {
	for format, f := range formats {
		refused := unreadable(f.text)
		latin1 := strings.Replace(f.text, "\u00fc", "\xfc", 1)
		refused["line 2: is not UTF-8"] = []string{latin1, "\ufeff" + latin1}
		for want, files := range refused {
			for _, file := range files {
				if _, err := f.parse(file); !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), want) {
					t.Errorf("%s %q: got %v, want %q", format, file, err, want)
				}
			}
		}
	}
}

func TestSecretsAsSaved(t *testing.T) {
	read := func(file string) ([]chronos.Job, error) {
		const jobs = `{"jobs": [{"id": "a", "webhook": {"url": "https://example.com", "basic_user": "u", "basic_password": {"file": "p"}}}]}`
		return jobfile.ParseWith(strings.NewReader(jobs), jobfile.Options{ReadFile: func(string) ([]byte, error) { return []byte(file), nil }})
	}
	for name, file := range asSaved("s3cret\n") {
		if jobs, err := read(file); err != nil || jobs[0].Webhook.BasicPassword != "s3cret" {
			t.Errorf("%s: %v", name, err)
		}
	}
	for message, files := range unreadable("s3cret " + unusual) {
		_, want, _ := strings.Cut(message, ": ")
		for _, file := range files {
			if _, err := read(file); err == nil || !strings.Contains(err.Error(), `"p", which `+want) || strings.Contains(err.Error(), "s3cret") {
				t.Errorf("%q: got %v, want %q", file, err, want)
			}
		}
	}
}
