package main

import (
	"context"
	"net/url"

	"github.com/chronos-go/chronos/internal/apijson"
)

// warnOfPruned says how far back the runs of a query are complete, if retention may have removed some. Call it after a
// list has reached its end.
func (c *command) warnOfPruned(ctx context.Context, a *api, query url.Values, isEmpty bool) error {
	var page apijson.Executions
	query = with(query, "limit", "1")
	query.Del("payload") // the answer does not depend on it, and the search takes long
	if err := a.get(ctx, "/executions?"+query.Encode(), &page); err != nil {
		return err
	}
	switch {
	case !page.PrunedUpTo.IsZero():
		c.warn("The history is complete back to %s.\nRetention may have removed runs that ended by then.", c.formatTime(page.PrunedUpTo))
	case page.PrunedUnknown && isEmpty:
		c.warn("Retention may have removed older runs.")
	}
	return nil
}
