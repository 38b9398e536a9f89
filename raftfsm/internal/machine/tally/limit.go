package tally

// Limit says how much one step may read. The record that reaches either bound is the step's last.
type Limit struct {
	Records int
	Bytes   int
}
