package ledger

import (
	"context"

	"github.com/chronos-go/chronos/internal/bridge"
)

// Earlier releases of chronoshttp import the names in this file, which forward to package bridge. Add none.

type (
	// Bounds is bridge.Bounds.
	Bounds = bridge.Bounds
	// Narrowing is bridge.Narrowing.
	Narrowing = bridge.Narrowing
	// PassedEntries is bridge.PassedEntries.
	PassedEntries = bridge.PassedEntries
	// Detour is bridge.PassedEntries.
	Detour = bridge.PassedEntries
)

// WithBounds sets bridge.Scope.Bounds.
func WithBounds(ctx context.Context, b *Bounds) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) { s.Bounds = b })
}

// Narrow sets bridge.Scope.Narrowing.
func Narrow(ctx context.Context, n Narrowing) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) { s.Narrowing = n })
}

// CountPassed sets bridge.Scope.Passed.
func CountPassed(ctx context.Context, p *PassedEntries) context.Context {
	return bridge.WithScope(ctx, func(s *bridge.Scope) { s.Passed = p })
}

// WithDetour sets bridge.Scope.Passed.
func WithDetour(ctx context.Context, d *Detour) context.Context { return CountPassed(ctx, d) }
