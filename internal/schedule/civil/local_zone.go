package civil

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// LocalZone returns this machine's time zone under an IANA name, which time.Local does not know. It is
// the zone that TZ names. Without TZ, it is a zone that agrees with time.Local: if possible one that the
// system names, and otherwise the most similar one.
func LocalZone() (*time.Location, error) {
	name := time.Local.String()
	return system{
		assigned: name != "Local" && name != "UTC" && !strings.HasPrefix(name, "/") && !Fixed(time.Local),
		local:    time.Local, now: time.Now().Unix(), hasEtc: runtime.GOOS != "windows", windowsZone: windowsZone(),
		env: os.LookupEnv, readlink: os.Readlink, read: os.ReadFile, load: time.LoadLocation,
	}.localZone()
}

// LoadLocation is time.LoadLocation, except that a machine without time-zone data still knows its own
// zone, from /etc/localtime.
func LoadLocation(name string) (*time.Location, error) {
	return system{hasEtc: runtime.GOOS != "windows", env: os.LookupEnv, read: os.ReadFile, load: time.LoadLocation}.loadLocation(name)
}

// system is what LocalZone looks at. Tests replace it.
type system struct {
	local       *time.Location
	assigned    bool // the program has set local to a zone with a name
	now         int64
	hasEtc      bool   // the system keeps its zone in /etc
	windowsZone string // the IANA name of the zone that Windows is set to
	env         func(string) (string, bool)
	readlink    func(string) (string, error)
	read        func(string) ([]byte, error)
	load        func(string) (*time.Location, error)
}

const (
	localtimeFile = "/etc/localtime"
	timezoneFile  = "/etc/timezone"
	nameTheZone   = "set TZ to an IANA name such as Europe/Berlin"
)

// claim is a name for the local zone, and where it was found.
type claim struct{ source, name string }

func (s system) localZone() (*time.Location, error) {
	if value, set := s.env("TZ"); set {
		value = strings.TrimPrefix(value, ":")
		if name, isInDatabase := nameInPath(value); isInDatabase || !strings.HasPrefix(value, "/") {
			if zone, err := s.loadClaim(claim{"TZ", name}); err != nil || !mislabeled(name, zone) {
				return zone, err
			}
		}
	}
	var firstErr error
	for _, c := range s.claims(s.file()) {
		zone, err := s.loadClaim(c)
		if err == nil && s.agrees(c.name, zone) {
			return zone, nil
		}
		if err == nil {
			err = fmt.Errorf("%s names the time zone %s, but this machine's clock is in another one; %s", c.source, c.name, nameTheZone)
		}
		firstErr = cmp.Or(firstErr, err)
	}
	if s.hasEtc && SameZone(s.local, time.UTC, s.now) {
		switch _, err := s.loadFile("Local"); {
		case errors.Is(err, fs.ErrNotExist) && firstErr == nil:
			return time.UTC, nil
		case err != nil: // time.Local is UTC only because Go could not read the file either
			return nil, cmp.Or(firstErr, fmt.Errorf("cannot read the time zone in %s: %w; %s", s.file(), err, nameTheZone))
		}
	}
	for _, name := range namesLike(s.local) {
		if zone, err := s.loadLocation(name); err == nil && s.agrees(name, zone) {
			return zone, nil
		}
	}
	return nil, errors.New("no known time zone agrees with this machine's clock; update the time-zone data, or " + nameTheZone)
}

// agrees reports whether a zone that was loaded by this name shows the times of the machine's clock.
func (s system) agrees(name string, zone *time.Location) bool {
	if name != "" && name == s.windowsZone {
		// On Windows, time.Local repeats this year's rules in all years, and some changes are a second early.
		return sameAtEachNoon(zone, s.local, time.Unix(s.now, 0).UTC().Year())
	}
	return SameZone(zone, s.local, s.now) && !mislabeled(name, zone) && (!isUTC(name) || SameZone(zone, time.UTC, s.now))
}

// sameAtEachNoon reports whether two zones have the same offset at noon of each day of a year.
func sameAtEachNoon(a, b *time.Location, year int) bool {
	for noon := time.Date(year, 1, 1, 12, 0, 0, 0, a); noon.Year() == year; noon = noon.AddDate(0, 0, 1) {
		if PeriodAt(a, noon.Unix()).Offset != PeriodAt(b, noon.Unix()).Offset {
			return false
		}
	}
	return true
}

// file returns the path of the file that has the rules of the machine's zone.
func (s system) file() string {
	value, _ := s.env("TZ")
	if path := strings.TrimPrefix(value, ":"); strings.HasPrefix(path, "/") {
		return path
	}
	return localtimeFile
}

// loadFile loads the machine's zone from its file, and gives it a name.
func (s system) loadFile(name string) (*time.Location, error) {
	data, err := s.read(s.file())
	if err != nil {
		return nil, err
	}
	return time.LoadLocationFromTZData(name, data)
}

// loadLocation loads a zone from the time-zone data, or else from the machine's file if that holds this zone.
func (s system) loadLocation(name string) (*time.Location, error) {
	zone, err := s.load(name)
	if err == nil || !s.hasEtc {
		return zone, err
	}
	if known, ok := knownFingerprint(name); ok {
		if own, errFile := s.loadFile(name); errFile == nil && known.fitsBest(fingerprintOf(own)) {
			return own, nil
		}
	}
	return nil, err
}

// claims lists the names that the zone in file may have. Each can be wrong: containers often get
// /etc/localtime from their host, and keep the link or the /etc/timezone of their image.
func (s system) claims(file string) (claims []claim) {
	if s.assigned {
		claims = append(claims, claim{"time.Local", s.local.String()})
	}
	if s.windowsZone != "" {
		claims = append(claims, claim{"Windows", s.windowsZone})
	}
	const maxLinks = 8
	path := file
	for range maxLinks {
		target, err := s.readlink(path)
		if err != nil {
			break
		}
		if name, ok := nameInPath(target); ok {
			claims = append(claims, claim{file, name})
			break
		}
		if !strings.HasPrefix(target, "/") {
			target = filepath.ToSlash(filepath.Join(filepath.Dir(path), target))
		}
		path = target
	}
	if content, err := s.read(timezoneFile); err == nil {
		name, _ := nameInPath(strings.TrimSpace(string(content)))
		claims = append(claims, claim{timezoneFile, name})
	}
	return claims
}

// nameInPath returns the name of a zone from the path of its file in the time-zone database. For
// another text, it returns that text and false.
func nameInPath(path string) (string, bool) {
	if _, name, ok := strings.Cut(filepath.ToSlash(path), "zoneinfo/"); ok {
		return strings.TrimPrefix(name, "posix/"), true
	}
	return path, false
}

func isUTC(name string) bool { return name == "" || name == "UTC" || name == "Etc/UTC" }

// loadClaim loads the zone of a claim.
func (s system) loadClaim(c claim) (*time.Location, error) {
	if problem := Misspelled(c.name); problem != nil {
		return nil, fmt.Errorf("%s: %s; %s", c.source, problem.Reason, problem.Hint)
	}
	zone, err := s.loadLocation(c.name)
	switch _, errKnownZone := s.load("Europe/London"); {
	case err == nil && c.name != "Local":
		return zone, nil
	case isUTC(c.name): // it needs no data
		return time.UTC, nil
	case errKnownZone != nil:
		return nil, fmt.Errorf("%s names %q, but this machine's time-zone data is missing; import _ \"time/tzdata\" in the program", c.source, c.name)
	}
	return nil, fmt.Errorf("%s names %q, which is not an IANA time zone; set TZ to one such as Europe/Berlin", c.source, c.name)
}
