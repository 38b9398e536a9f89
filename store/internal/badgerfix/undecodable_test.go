package badgerfix

import "testing"

// A wrong offset or type would read other memory.
func TestOnlyAnUnchangedFieldIsFound(t *testing.T) {
	type inner struct{ first, second int }
	type outer struct {
		pointer *inner
		value   inner
		inner
	}
	if f := findField[outer, int]("value", "second"); !f.exists || f.of(&outer{pointer: &inner{}, value: inner{1, 2}, inner: inner{first: 3}}) != 2 {
		t.Errorf("got %+v", f)
	}
	for _, path := range [][]string{{"renamed"}, {"value"}, {"pointer", "first"}, {"second"}} {
		if findField[outer, int](path...).exists {
			t.Errorf("%v is found", path)
		}
	}
}
