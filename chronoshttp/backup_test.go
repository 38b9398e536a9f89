package chronoshttp

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

// TestBackup restores what the API gives into another scheduler.
func TestBackup(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowBackup: true}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "saved"})
		got := r.get(base + "/backup").want(http.StatusOK)
		s, err := testrig.New(t, chronos.Options{InMemory: true, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if err := s.Restore(t.Context(), bytes.NewReader(got.body)); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Get(t.Context(), "saved"); err != nil {
			t.Error(err)
		}
	})
}

// Whoever may do everything else could not read the secrets of webhooks before there were backups.
func TestBackupHasToBeAllowed(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.get(base+"/backup").problem(http.StatusForbidden, codeForbidden, "")
		for _, action := range decode[sessionJSON](r.get(base + "/session")).Actions {
			if action == ActionBackup {
				t.Error("it is offered")
			}
		}
	})
}

// brokenWriter is a connection that breaks in the middle of the first write.
type brokenWriter struct{ *httptest.ResponseRecorder }

func (brokenWriter) Write(b []byte) (int, error) { return len(b) / 2, errors.New("broken pipe") }

// TestHalfABackup wants the connection to end, because the status was sent before.
func TestHalfABackup(t *testing.T) {
	bubble(t, Config{Authorize: anybody, AllowBackup: true}, func(t *testing.T, r *rig) {
		defer func() {
			if p := recover(); p != http.ErrAbortHandler {
				t.Errorf("panicked with %v", p)
			}
		}()
		req := httptest.NewRequestWithContext(context.Background(), http.MethodGet, base+"/backup", nil)
		r.h.ServeHTTP(brokenWriter{httptest.NewRecorder()}, req)
	})
}

// The error of a user's store may have a signed URL.
func TestStatusOfBackupsHasNoErrorText(t *testing.T) {
	st := showStatus(chronos.NodeStatus{Backup: &chronos.BackupStatus{Newest: epoch, Name: "b1", Err: errors.New("signature=secret")}})
	equal(t, "backup", *st.Backup, apijson.Backup{Newest: epoch, Name: "b1", Failing: true})
}
