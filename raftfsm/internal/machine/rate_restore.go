package machine

import (
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store"
)

// forgetRates removes from a backup what concurrency keys have counted for rates, because those
// attempts started long ago. settleJob creates the windows again from the definitions.
func (s *settler) forgetRates() error {
	for from := ""; ; {
		some := map[string]*store.Places{}
		err := s.tx.AllPlaces(from, func(key string, p *store.Places) (bool, error) {
			some[key], from = p, key+"\x00"
			return len(some) < touchedMax, nil
		})
		if err != nil || len(some) == 0 {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(some)) {
			p := some[key]
			if err := s.e.setKeyCheck(key, p, 0); err != nil {
				return err
			}
			p.Windows, p.Blocked = nil, false
			if err := s.e.savePlaces(key, p); err != nil {
				return err
			}
		}
		if err := s.commitTx(); err != nil {
			return err
		}
	}
}
