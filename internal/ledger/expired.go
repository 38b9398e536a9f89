package ledger

import (
	"github.com/chronos-go/chronos/store"
)

// HasExpired reports whether an execution has ended without success, and is past its job's Expires at a time. A redrive by its
// ID would run it nevertheless, so no advice may lead to one. Owed work and backfills are wanted however late they are.
func (o *Obligations) HasExpired(r *store.Reader, job string, x *store.Execution, now int64) (bool, error) {
	if x.Status == store.Status_STATUS_PENDING || x.Status == store.Status_STATUS_SUCCEEDED {
		return false, nil
	}
	if err := o.readJob(r, job); err != nil {
		return false, err
	}
	expiry := store.FirstExpiryOf(o.debtor.Definition, x)
	if isPast := expiry != 0 && now > expiry; !isPast && !MissedExpiry(x) { // an edit does not take back the reason in a record
		return false, nil
	}
	if x.Obligation != store.Obligation_OBLIGATION_UNKNOWN || x.Origin != store.Origin_ORIGIN_SCHEDULE {
		return x.Obligation != store.Obligation_OBLIGATION_OWED, nil
	}
	owes, err := o.scheduleOwes(r, x)
	return !owes, err
}

// MissedExpiry reports whether an execution has expired before its first attempt.
func MissedExpiry(x *store.Execution) bool {
	return x.Status == store.Status_STATUS_MISSED && x.Reason == store.Reason_REASON_EXPIRED
}
