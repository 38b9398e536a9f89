package civil

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// LocalZone returns this machine's time zone under its IANA name, which time.Local does not know. It is
// the zone that TZ, /etc/localtime or /etc/timezone names, and UTC if none of them exists.
func LocalZone() (*time.Location, error) {
	return findLocalZone(os.LookupEnv, os.Readlink, os.ReadFile)
}

// findLocalZone is LocalZone with replaceable access to the system, for tests.
func findLocalZone(env func(string) (string, bool), readlink func(string) (string, error), read func(string) ([]byte, error)) (*time.Location, error) {
	const local = "/etc/localtime"
	if name, set := env("TZ"); set {
		return zoneFrom("TZ", strings.TrimPrefix(name, ":"))
	}
	if target, err := readlink(local); err == nil {
		return zoneFrom(local, target)
	}
	if name, err := read("/etc/timezone"); err == nil {
		return zoneFrom("/etc/timezone", strings.TrimSpace(string(name)))
	}
	if _, err := read(local); os.IsNotExist(err) && filepath.Separator == '/' {
		return time.UTC, nil
	}
	return nil, fmt.Errorf("the name of this machine's time zone is unknown; set TZ to an IANA name such as Europe/Berlin, or load the zone with time.LoadLocation")
}

// zoneFrom loads a time zone by its name or by the path of its file.
func zoneFrom(source, name string) (*time.Location, error) {
	if _, after, ok := strings.Cut(filepath.ToSlash(name), "zoneinfo/"); ok {
		name = after
	}
	if name == "" {
		return time.UTC, nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil || name == "Local" {
		return nil, fmt.Errorf("%s names %q, which is not an IANA time zone; set TZ to one such as Europe/Berlin", source, name)
	}
	return zone, nil
}
