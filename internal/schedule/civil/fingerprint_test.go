package civil

import (
	"archive/zip"
	"bytes"
	"flag"
	"fmt"
	"go/build"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var zoneTab = flag.String("zone-tab", "", "write known_zones.go from Go's time-zone data, and prefer the names in this zone1970.tab")

var readZoneFiles = sync.OnceValues(func() (map[string][]byte, error) {
	archive, err := zip.OpenReader(filepath.Join(build.Default.GOROOT, "lib", "time", "zoneinfo.zip"))
	if err != nil {
		return nil, err
	}
	defer archive.Close()
	files := map[string][]byte{}
	for _, f := range archive.File {
		if files[f.Name], err = fs.ReadFile(archive, f.Name); err != nil {
			return nil, err
		}
	}
	return files, nil
})

// zoneFiles returns the files of Go's time-zone data by name.
func zoneFiles(t *testing.T) map[string][]byte {
	t.Helper()
	files, err := readZoneFiles()
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func zoneIn(t *testing.T, file []byte) *time.Location {
	t.Helper()
	zone, err := time.LoadLocationFromTZData("Local", file)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// container returns a machine that has only this /etc/localtime and this time-zone data.
func container(t *testing.T, localtime []byte, data map[string][]byte) system {
	return system{
		local: zoneIn(t, localtime), now: DayOf(2027, 12, 1) * DaySeconds, hasEtc: true,
		env:      func(string) (string, bool) { return "", false },
		readlink: func(string) (string, error) { return "", fs.ErrInvalid },
		read: func(name string) ([]byte, error) {
			if name != localtimeFile {
				return nil, fs.ErrNotExist
			}
			return localtime, nil
		},
		load: func(name string) (*time.Location, error) { return time.LoadLocationFromTZData(name, data[name]) },
	}
}

// withRule returns a zone's file with another rule for the time after its last listed change.
func withRule(file []byte, rule string) []byte {
	footer := bytes.LastIndexByte(file[:len(file)-1], '\n')
	return slices.Concat(file[:footer], []byte("\n"+rule+"\n"))
}

// Each zone gets a name that means the same times on a machine that has the time-zone data.
func TestKnownZones(t *testing.T) {
	if *zoneTab != "" {
		writeKnownZones(t)
		return
	}
	files := zoneFiles(t)
	for name, file := range files {
		for _, data := range []map[string][]byte{files, nil} {
			s := container(t, file, data)
			zone, err := s.localZone()
			if err != nil || !SameZone(zone, s.local, s.now) || !SameZone(zoneIn(t, files[zone.String()]), s.local, s.now) {
				t.Fatalf("%s with %d installed zones: got %v, %v; if Go has newer data, run go generate", name, len(data), zone, err)
			}
		}
	}
}

func TestLocalZoneWithOtherRulesThanTheData(t *testing.T) {
	files := zoneFiles(t)
	// The file lists the changes until 2022, so a rule leaves the early part of the fingerprint alone.
	const city = "America/Mexico_City"
	likeChicago := withRule(files[city], "CST6CDT,M3.2.0,M11.1.0")
	unique := withRule(files[city], "CST6CDT,M5.2.0,M8.1.0")
	for _, c := range []struct {
		name      string
		localtime []byte
		data      map[string][]byte
		want      string // "" for an error
	}{
		{"the rules of another zone", likeChicago, files, "America/Chicago"},
		{"the rules of no zone", unique, files, ""},
		{"no data", unique, nil, city},
		{"no data, and an unknown place", withRule(files["UTC"], "ABC-5:10"), nil, ""},
	} {
		s := container(t, c.localtime, c.data)
		zone, err := s.localZone()
		if (err != nil) != (c.want == "") || err == nil && (zone.String() != c.want || !SameZone(zone, s.local, s.now)) {
			t.Errorf("%s: got %v, %v, want %q", c.name, zone, err, c.want)
		}
	}
}

// A stored schedule must not get the rules of the zone to which the machine has moved.
func TestFileServesOnlyItsOwnZone(t *testing.T) {
	s := container(t, zoneFiles(t)["Asia/Tokyo"], nil)
	for name, want := range map[string]bool{"Asia/Tokyo": true, "Japan": true, "Asia/Seoul": false, "Europe/Berlin": false, "Asia": false} {
		if _, err := s.loadLocation(name); (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLocalZoneOnWindows(t *testing.T) {
	files := zoneFiles(t)
	for key, name := range windowsZones() {
		if files[name] == nil {
			t.Errorf("%s stands for the unknown zone %s", key, name)
		}
	}
	everyYear := func(rule string) *time.Location { return zoneIn(t, withRule(files["UTC"], rule)) }
	for _, c := range []struct {
		key   string
		clock *time.Location
		want  string // "" for an error
	}{
		{"Romance Standard Time", everyYear("CET-1CEST,M3.5.0,M10.5.0/3"), "Europe/Paris"},
		{"an unknown key", everyYear("CET-1CEST,M3.5.0,M10.5.0/3"), "Europe/Berlin"},
		{"Israel Standard Time", everyYear("IST-2IDT,M3.5.5,M10.5.0"), "Asia/Jerusalem"},
		{"Egypt Standard Time", everyYear("EET-2EEST,M4.5.4/23:59:59,M10.5.4/23:59:59"), "Africa/Cairo"},
		// Daylight saving is turned off.
		{"Romance Standard Time", time.FixedZone("Local", 3600), "Etc/GMT-1"},
		{"Cen. Australia Standard Time", time.FixedZone("Local", 9*3600+1800), "Australia/Darwin"},
		{"Newfoundland Standard Time", time.FixedZone("Local", -3*3600-1800), ""},
	} {
		s := container(t, files["UTC"], files)
		s.hasEtc = false
		s.local = c.clock
		s.windowsZone = windowsZones()[c.key]
		if zone, err := s.localZone(); (err != nil) != (c.want == "") || err == nil && zone.String() != c.want {
			t.Errorf("%s: got %v, %v, want %q", c.key, zone, err, c.want)
		}
	}
}

// preferredNames returns the names of Go's time-zone data: first the large cities that stand for
// Windows' zones, then IANA's main names, then the rest. A name can occur more than once.
func preferredNames(t *testing.T) []string {
	tab, err := os.ReadFile(*zoneTab)
	if err != nil {
		t.Fatal(err)
	}
	all := slices.Sorted(maps.Keys(zoneFiles(t)))
	isNotMain := func(name string) bool {
		return !slices.Contains(strings.Fields(string(tab)), name) || !strings.Contains(name, "/")
	}
	cities := slices.DeleteFunc(slices.Sorted(maps.Values(windowsZones())), isNotMain)
	return slices.Concat([]string{"UTC"}, cities, slices.DeleteFunc(slices.Clone(all), isNotMain), all)
}

func writeKnownZones(t *testing.T) {
	var order []fingerprint
	names := map[fingerprint][]string{}
	for _, name := range preferredNames(t) {
		f := fingerprintOf(zoneIn(t, zoneFiles(t)[name]))
		if names[f] == nil {
			order = append(order, f)
		}
		if !slices.Contains(names[f], name) {
			names[f] = append(names[f], name)
		}
	}
	code := []byte("// Code generated by go generate; DO NOT EDIT.\n\npackage civil\n\n" +
		"// knownZones is computed from the IANA time zone database, which is in the public domain.\n" +
		"var knownZones = []knownZone{\n")
	for _, f := range order {
		code = fmt.Appendf(code, "\t{fingerprint{%#08x, %#08x}, %q},\n", f.early, f.late, strings.Join(names[f], " "))
	}
	if err := os.WriteFile("known_zones.go", append(code, "}\n"...), 0o644); err != nil {
		t.Fatal(err)
	}
}
