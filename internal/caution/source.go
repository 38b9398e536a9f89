package caution

import "github.com/chronos-go/chronos/internal/ledger"

// LedgerSource has the state from which a scheduler's lists read. chronos.Scheduler embeds it, like HandlerJobs.
type LedgerSource struct{ source ledger.Source }

func (l *LedgerSource) ledgerSource() *ledger.Source { return &l.source }

type withSource interface{ ledgerSource() *ledger.Source }

// SetSource notes the source, before the scheduler is used.
func SetSource(s withSource, source ledger.Source) { *s.ledgerSource() = source }

// SourceOf returns the source of a scheduler, for the scans that only chronoshttp needs.
func SourceOf(s withSource) ledger.Source { return *s.ledgerSource() }
