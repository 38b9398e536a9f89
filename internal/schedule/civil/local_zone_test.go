package civil

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
	"time"
)

func TestLocalZone(t *testing.T) {
	const unset, database, shanghai = "-", "/usr/share/zoneinfo/", "Asia/Shanghai"
	for _, c := range []struct {
		name     string
		tz       string
		links    string // the chain that begins at /etc/localtime
		file     string // content of /etc/timezone
		local    string // the zone of time.Local; "" if /etc/localtime does not exist
		oddities string
		want     string // the zone, or a part of the error
	}{
		{"TZ", "Europe/Berlin", database + "Asia/Tokyo", "", "Europe/Berlin", "", "Europe/Berlin"},
		{"TZ with a colon", ":Europe/Berlin", "", "", "", "", "Europe/Berlin"},
		{"TZ with a path", database + "Europe/Berlin", "", "", "", "", "Europe/Berlin"},
		{"an empty TZ", "", database + "Asia/Tokyo", "", "UTC", "", "UTC"},
		{"a TZ in POSIX form", "CET-1CEST,M3.5.0,M10.5.0/3", "", "", "", "", "which is not an IANA time zone"},
		{"TZ in lower case", "europe/berlin", "", "", "", "", "write Europe/Berlin"},
		{"TZ names the link", ":/etc/localtime", database + "Asia/Tokyo", "", "Asia/Tokyo", "", "Asia/Tokyo"},
		{"TZ names a copy", "/etc/localtime", "", shanghai, shanghai, "", shanghai},
		{"TZ names a file that is missing", ":/etc/localtime", "", "", "", "", "UTC"},
		{"a link", unset, database + "America/Argentina/Ushuaia", "", "America/Argentina/Ushuaia", "", "America/Argentina/Ushuaia"},
		{"a relative link", unset, "../usr/share/zoneinfo/Asia/Tokyo", "", "Asia/Tokyo", "", "Asia/Tokyo"},
		{"a link on macOS", unset, "/var/db/timezone/zoneinfo/Asia/Tokyo", "", "Asia/Tokyo", "", "Asia/Tokyo"},
		{"two links", unset, "/etc/static/localtime /etc/zoneinfo/posix/Asia/Tokyo", "", "Asia/Tokyo", "", "Asia/Tokyo"},
		{"a copy with /etc/timezone", unset, "", "Europe/Berlin\n", "Europe/Berlin", "", "Europe/Berlin"},
		{"a copy that /etc/timezone contradicts", unset, "", "Etc/UTC\n", shanghai, "", shanghai},
		{"a copy with other daylight saving", unset, "", "Africa/Lagos\n", "Europe/Berlin", "", "Europe/Berlin"},
		{"a wrong link with /etc/timezone", unset, database + "Asia/Tokyo", shanghai, shanghai, "", shanghai},
		{"a file mounted over the target of the link", unset, database + "Etc/UTC", "", shanghai, "mounted", shanghai},
		{"a file mounted over another city", unset, database + "Asia/Tokyo", "Asia/Tokyo", shanghai, "mounted", shanghai},
		{"a file mounted over the zone that TZ names", "Etc/UTC", database + "Etc/UTC", "", shanghai, "mounted", shanghai},
		{"a copy", unset, "", "", shanghai, "", shanghai},
		{"a copy among zones with the same rules today", unset, "", "", "Europe/Rome", "", "Europe/Rome"},
		{"a copy of UTC", unset, "", "", "UTC", "", "UTC"},
		{"a damaged copy", unset, "", "", "UTC", "damaged", "cannot read"},
		{"no data, and a copy", unset, "", "Etc/UTC", "Europe/Berlin", "no data", "Europe/Berlin"},
		{"no data, and a copy with its name", unset, "", "Europe/Oslo", "Europe/Oslo", "no data", "Europe/Oslo"},
		{"no data, and TZ names the zone of the copy", shanghai, "", "", shanghai, "no data", shanghai},
		{"no data, and TZ names another zone", "Europe/Rome", "", "", "Europe/Berlin", "no data", "data is missing"},
		{"a zone that the program has assigned", unset, database + "Etc/UTC", "", shanghai, "assigned", shanghai},
		{"no data", "Europe/Berlin", "", "", "", "no data", `data is missing; import _ "time/tzdata"`},
		{"no data for a link", unset, database + "Asia/Tokyo", "", "", "no data", `data is missing; import _ "time/tzdata"`},
		{"no data, and UTC", unset, database + "Etc/UTC", "", "", "no data", "UTC"},
		{"Windows", unset, "", "", "", "Windows", "UTC"},
		{"nothing", unset, "", "", "", "", "UTC"},
	} {
		local, err := time.LoadLocation(c.local)
		if err != nil {
			t.Fatal(err)
		}
		links, from := map[string]string{}, localtimeFile
		for target := range strings.FieldsSeq(c.links) {
			links[from], from = target, target
		}
		zone, err := system{
			local: local, assigned: c.oddities == "assigned", now: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC).Unix(), hasEtc: c.oddities != "Windows",
			env: func(string) (string, bool) { return c.tz, c.tz != unset },
			readlink: func(name string) (string, error) {
				if links[name] == "" {
					return "", fs.ErrInvalid
				}
				return links[name], nil
			},
			read: func(name string) ([]byte, error) {
				switch {
				case name == timezoneFile && c.file != "":
					return []byte(c.file), nil
				case name == localtimeFile && c.oddities == "damaged":
					return []byte("TZif"), nil
				case name == localtimeFile && c.local != "":
					return zoneFiles(t)[c.local], nil
				}
				return nil, fs.ErrNotExist
			},
			load: func(name string) (*time.Location, error) {
				switch {
				case c.oddities == "no data":
					return nil, errors.New("unknown time zone")
				case c.oddities == "mounted" && database+name == c.links:
					return time.LoadLocationFromTZData(name, zoneFiles(t)[c.local])
				}
				return time.LoadLocation(name)
			},
		}.localZone()
		if wantsError := strings.Contains(c.want, " "); wantsError != (err != nil) || err == nil && zone.String() != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, %v, want %q", c.name, zone, err, c.want)
		}
	}
}
