package civil

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// LocalZone returns this machine's time zone under its IANA name, which time.Local does not know. It is
// the zone that TZ names. Without TZ, it is the first that agrees with time.Local among those that
// /etc/localtime and /etc/timezone name, and UTC if neither exists.
func LocalZone() (*time.Location, error) {
	name := time.Local.String()
	return system{
		assigned: name != "Local" && name != "UTC" && !strings.HasPrefix(name, "/") && !Fixed(time.Local),
		local:    time.Local, now: time.Now().Unix(), hasEtc: runtime.GOOS != "windows",
		env: os.LookupEnv, readlink: os.Readlink, read: os.ReadFile, load: time.LoadLocation,
	}.localZone()
}

// system is what LocalZone looks at. Tests replace it.
type system struct {
	local    *time.Location
	assigned bool // the program has set local to a zone with a name
	now      int64
	hasEtc   bool // the system keeps its zone in /etc
	env      func(string) (string, bool)
	readlink func(string) (string, error)
	read     func(string) ([]byte, error)
	load     func(string) (*time.Location, error)
}

const (
	localtimeFile = "/etc/localtime"
	timezoneFile  = "/etc/timezone"
	nameTheZone   = "set TZ to an IANA name such as Europe/Berlin, or load the zone with time.LoadLocation"
)

// claim is a name for the local zone, and where it was found.
type claim struct{ source, name string }

func (s system) localZone() (*time.Location, error) {
	file := localtimeFile
	if value, set := s.env("TZ"); set {
		value = strings.TrimPrefix(value, ":")
		if name, isInDatabase := nameInPath(value); isInDatabase || !strings.HasPrefix(value, "/") {
			return s.loadClaim(claim{"TZ", name})
		}
		file = value
	}
	var firstErr error
	for _, c := range s.claims(file) {
		zone, err := s.loadClaim(c)
		if err == nil && SameZone(zone, s.local, s.now) && (!isUTC(c.name) || SameZone(zone, time.UTC, s.now)) {
			return zone, nil
		}
		if err == nil {
			err = fmt.Errorf("%s names the time zone %s, but this machine's clock is in another one; %s", c.source, c.name, nameTheZone)
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	if firstErr != nil {
		return nil, firstErr
	}
	if _, err := s.read(file); s.hasEtc && errors.Is(err, fs.ErrNotExist) && SameZone(s.local, time.UTC, s.now) {
		return time.UTC, nil
	}
	return nil, errors.New("the name of this machine's time zone is unknown; " + nameTheZone)
}

// claims lists the names that the zone in file may have. Each can be wrong: containers often get
// /etc/localtime from their host, and keep the link or the /etc/timezone of their image.
func (s system) claims(file string) (claims []claim) {
	if s.assigned {
		claims = append(claims, claim{"time.Local", s.local.String()})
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
	zone, err := s.load(c.name)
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
