package civil

import (
	"io/fs"
	"testing"
)

func TestLocalZone(t *testing.T) {
	for _, c := range []struct {
		name string
		tz   string // "-" if it is not set
		link string // "" if there is none
		file string // content of /etc/timezone
		copy bool   // /etc/localtime is a file
		want string // "" for an error
	}{
		{"TZ", "Europe/Berlin", "/usr/share/zoneinfo/Asia/Tokyo", "", false, "Europe/Berlin"},
		{"TZ with a colon", ":Europe/Berlin", "", "", false, "Europe/Berlin"},
		{"TZ with a path", "/usr/share/zoneinfo/Europe/Berlin", "", "", false, "Europe/Berlin"},
		{"an empty TZ", "", "/usr/share/zoneinfo/Asia/Tokyo", "", false, "UTC"},
		{"a TZ in POSIX form", "CET-1CEST,M3.5.0,M10.5.0/3", "", "", false, ""},
		{"a link", "-", "/usr/share/zoneinfo/America/Argentina/Ushuaia", "", false, "America/Argentina/Ushuaia"},
		{"a relative link", "-", "../usr/share/zoneinfo/Asia/Tokyo", "", false, "Asia/Tokyo"},
		{"a link on macOS", "-", "/var/db/timezone/zoneinfo/Asia/Tokyo", "", false, "Asia/Tokyo"},
		{"a copy with /etc/timezone", "-", "", "Europe/Berlin\n", true, "Europe/Berlin"},
		{"a copy", "-", "", "", true, ""},
		{"nothing", "-", "", "", false, "UTC"},
	} {
		env := func(string) (string, bool) { return c.tz, c.tz != "-" }
		readlink := func(string) (string, error) {
			if c.link == "" {
				return "", fs.ErrInvalid
			}
			return c.link, nil
		}
		read := func(name string) ([]byte, error) {
			if name == "/etc/timezone" && c.file != "" {
				return []byte(c.file), nil
			}
			if name == "/etc/localtime" && c.copy {
				return nil, nil
			}
			return nil, fs.ErrNotExist
		}
		zone, err := findLocalZone(env, readlink, read)
		if (err == nil) != (c.want != "") || err == nil && zone.String() != c.want {
			t.Errorf("%s: got %v, %v, want %q", c.name, zone, err, c.want)
		}
	}
}
