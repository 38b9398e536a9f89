package ledger

import "context"

// PassedEntries counts the entries of other jobs that the list of one job passes in the query index. They are the part of
// its cost that Query.Limit does not bound. A PassedEntries serves one list at a time.
type PassedEntries struct {
	Max    int // the list ends early once it has passed more; 0: it does not
	Passed int
}

// TooLong reports whether the list has ended early.
func (d *PassedEntries) TooLong() bool { return d.Max > 0 && d.Passed > d.Max }

type passedKey struct{}

// CountPassed returns a context whose lists count in d.
func CountPassed(ctx context.Context, d *PassedEntries) context.Context {
	return context.WithValue(ctx, passedKey{}, d)
}

// passedOf returns the PassedEntries of a context, or a new one without a bound.
func passedOf(ctx context.Context) *PassedEntries {
	if d, ok := ctx.Value(passedKey{}).(*PassedEntries); ok {
		return d
	}
	return &PassedEntries{}
}

// Detour is the name of PassedEntries in earlier releases of chronoshttp.
type Detour = PassedEntries

// WithDetour is the name of CountPassed in those releases.
func WithDetour(ctx context.Context, d *Detour) context.Context { return CountPassed(ctx, d) }
