//go:build campaign

package campaign

import (
	"context"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
)

// withLag returns an address of PostgreSQL whose rows arrive late. Without that, a relay hardly ever has a row in its
// hands for the whole of another node's call. The other drivers have no such hook.
func (a address) withLag() (address, error) {
	config, err := pgx.ParseConfig(a.Source)
	if err != nil {
		return a, err
	}
	config.Tracer = lag{}
	a.Source = stdlib.RegisterConnConfig(config)
	return a, nil
}

type lag struct{}

// TraceQueryStart marks the query for the payloads, which is the last before a relay stores its rows.
func (lag) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	return context.WithValue(ctx, lag{}, strings.Contains(query.SQL, " payload,"))
}

func (lag) TraceQueryEnd(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryEndData) {
	if ctx.Value(lag{}) == true {
		time.Sleep(100 * time.Millisecond)
	}
}
