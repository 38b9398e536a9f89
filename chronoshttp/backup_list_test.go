package chronoshttp

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

// hangingStore stops answering when it is told to, and has a secret in its errors.
type hangingStore struct {
	backup.Store
	hangs bool
}

func (s *hangingStore) List(ctx context.Context) ([]string, error) {
	if !s.hangs {
		return s.Store.List(ctx)
	}
	<-ctx.Done()
	return nil, errors.New("GET https://store/?signature=SECRET")
}

func TestListBackups(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.get(base+"/backups").problem(http.StatusConflict, codeConflict, "")

		dir := backup.Dir(t.TempDir())
		start := func(b chronos.Backups) *chronos.Scheduler {
			s, err := testrig.New(t, chronos.Options{InMemory: true, Logger: quiet, Backups: &b})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = s.Close() })
			return s
		}
		list := func(r *rig) []apijson.StoredBackup {
			return decode[apijson.StoredBackups](r.get(base + "/backups").want(http.StatusOK)).Items
		}
		writer := on(t, start(chronos.Backups{Store: dir, Interval: time.Minute}), anybody)
		equal(t, "at first", len(list(writer)), 0)
		for _, id := range []string{"a", "b"} {
			writer.put(chronos.Job{ID: id})
			r.pass(90 * time.Second)
		}
		newest := writer.s.Status().Backup

		store := &hangingStore{Store: dir}
		reader := on(t, start(chronos.Backups{Store: store, ReadOnly: true, Restore: &chronos.RestoreOptions{}}), anybody)
		for _, got := range [][]apijson.StoredBackup{list(writer), list(reader)} {
			if len(got) != 2 || got[0].Name != newest.Name || !got[0].Time.Equal(newest.Newest) || !got[1].Time.Before(got[0].Time) {
				t.Errorf("got %v; the newest is %+v", got, newest)
			}
		}

		writer.as(func(_ *http.Request, a Access) (string, error) {
			if a.Job == AllJobs {
				return "", errors.New("only some jobs")
			}
			return "bob", nil
		}).get(base+"/backups").problem(http.StatusForbidden, codeForbidden, "")

		store.hangs = true
		if p := reader.get(base+"/backups").problem(http.StatusBadGateway, codeStoreFailed, ""); strings.Contains(p.Detail, "SECRET") {
			t.Error(p.Detail)
		}
	})
}

// crowdedStore has so many files that a listing takes longer than listBackupsTimeout.
type crowdedStore struct{ backup.Store }

func (s crowdedStore) List(ctx context.Context) ([]string, error) {
	select {
	case <-time.After(listBackupsTimeout + time.Second):
		return s.Store.List(ctx)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestListBackupsAllowsForASlowStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &chronos.Backups{Store: crowdedStore{backup.Dir(t.TempDir())}, Restore: &chronos.RestoreOptions{}}
		s, err := testrig.New(t, chronos.Options{InMemory: true, Logger: quiet, Backups: b})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		on(t, s, anybody).get(base + "/backups").want(http.StatusOK)
	})
}
