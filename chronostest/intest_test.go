package chronostest_test

import (
	"flag"
	"testing"
	"testing/synctest"
)

// inTest runs an example as a test in a bubble. It hides the test from the testing package, which
// would announce it with -v, omit it with -skip, and repeat it with -count.
func inTest(test func(t *testing.T)) {
	for name, value := range map[string]string{"test.v": "false", "test.run": "", "test.skip": ""} {
		f := flag.Lookup(name).Value
		was := f.String()
		_ = f.Set(value)
		defer func() { _ = f.Set(was) }()
	}
	done := false
	all := func(string, string) (bool, error) { return true, nil }
	testing.RunTests(all, []testing.InternalTest{{Name: "Example", F: func(t *testing.T) {
		if !done {
			done = true
			synctest.Test(t, test)
		}
	}}})
}
