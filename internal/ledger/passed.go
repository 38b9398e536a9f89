package ledger

import "context"

// Detour counts the entries of other jobs that the list of one job passes in the query index. They are the part of
// its cost that Query.Limit does not bound. A Detour serves one list at a time.
type Detour struct {
	Max    int // the list ends early once it has passed more; 0: it does not
	Passed int
}

// TooLong reports whether the list has ended early.
func (d *Detour) TooLong() bool { return d.Max > 0 && d.Passed > d.Max }

type passedKey struct{}

// WithDetour returns a context whose lists count in d.
func WithDetour(ctx context.Context, d *Detour) context.Context {
	return context.WithValue(ctx, passedKey{}, d)
}

// passedOf returns the Detour of a context, or a new one without a bound.
func passedOf(ctx context.Context) *Detour {
	if d, ok := ctx.Value(passedKey{}).(*Detour); ok {
		return d
	}
	return &Detour{}
}
