package badgerfix

import (
	"runtime/debug"
	"testing"
)

// If go.mod gets another version, this fails until that is on the list.
func TestOwnVersionsAreTested(t *testing.T) {
	if untested := Untested(); untested != "" {
		t.Error(untested)
	}
}

func TestVersion(t *testing.T) {
	const path, cached = "example.com/db/v4", "/cache/example.com/db/v4@v4.1.0/table/builder.go"
	other := &debug.Module{Path: "example.com/db", Version: "v1.0.0"}
	built := func(replace *debug.Module) []*debug.Module {
		return []*debug.Module{other, {Path: path, Version: "v4.2.0", Replace: replace}}
	}
	for name, c := range map[string]struct {
		built        []*debug.Module
		source, want string
	}{
		"a program":             {built(nil), "/app/vendor/example.com/db/v4/db.go", "v4.2.0"},
		"a pinned version":      {built(&debug.Module{Path: path, Version: "v4.0.1"}), cached, "v4.0.1"},
		"a fork":                {built(&debug.Module{Path: "example.com/fork", Version: "v4.2.0"}), cached, "replaced by example.com/fork"},
		"a folder":              {built(&debug.Module{Path: "../db"}), cached, "replaced by ../db"},
		"a test":                {nil, cached, "v4.1.0"},
		"a test with -trimpath": {nil, "example.com/db/v4@v4.1.0/db.go", "v4.1.0"},
		"a test of a fork":      {nil, "/cache/example.com/fork@v4.1.0/db.go", "of an unknown version"},
		"another build system":  {[]*debug.Module{other}, "external/db/db.go", "of an unknown version"},
	} {
		if got := (module{path: path}).version(c.built, c.source); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
