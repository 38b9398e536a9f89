package schedule

import "testing"

// Each question to gronx allocates, and a list of jobs compiles the schedule of each.
func TestPlainFieldsAskGronxOnce(t *testing.T) {
	spec := Spec{Expr: "30 9 1 7 *"}
	expr, err := parseExpression(spec)
	if err != nil {
		t.Fatal(err)
	}
	if n := testing.AllocsPerRun(10, func() { _, err = compileMasks(&expr, spec) }); n > 20 || err != nil {
		t.Errorf("%v allocations, %v", n, err)
	}
}
