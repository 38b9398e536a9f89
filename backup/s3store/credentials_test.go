package s3store

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chronos-go/chronos/backup"
)

const secret = "top-secret"

// withoutKeys returns a store that looks for credentials only where a test has put them. Its role is that of a
// task, whose service is the handler. So the client never asks the machine's.
func withoutKeys(t *testing.T, b *bucket, role http.HandlerFunc) backup.Store {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	service := httptest.NewServer(role)
	t.Cleanup(service.Close)
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", service.URL+"/?key="+secret)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "credentials"))
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "config"))
	c := configAt(b.url)
	c.AccessKey, c.SecretKey = "", ""
	return mustNew(t, c)
}

func fileWith(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func denyAnonymous(_ string, h http.Header) bool { return h.Get("Authorization") == "" }

func brokenRole(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }

func TestMissingCredentialsShowTheirCause(t *testing.T) {
	b := startBucket(t, denyAnonymous)
	for name, c := range map[string]struct {
		role                  http.HandlerFunc
		variable, value, want string
	}{
		"a refused role":    {brokenRole, "AWS_CONTAINER_AUTHORIZATION_TOKEN", secret, "machine: 418"},
		"a lost connection": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "AWS_PROFILE", "", "machine: EOF"},
		"no token":          {brokenRole, "AWS_WEB_IDENTITY_TOKEN_FILE", filepath.Join(t.TempDir(), "missing-token"), "missing-token"},
		"no variables":      {brokenRole, "AWS_PROFILE", "", "AWS_SECRET_ACCESS_KEY: none"},
		"half a key":        {brokenRole, "AWS_SECRET_ACCESS_KEY", secret, "AWS_SECRET_ACCESS_KEY: the key or its secret is missing)"},
		"no secret":         {brokenRole, "AWS_ACCESS_KEY_ID", "a", "its secret is missing)"},
		"no profile":        {brokenRole, "AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "missing-file"), "missing-file: "},
		"a broken line":     {brokenRole, "AWS_SHARED_CREDENTIALS_FILE", fileWith(t, "[default]\n"+secret), "delimiter not found"},
		"an open quote":     {brokenRole, "AWS_SHARED_CREDENTIALS_FILE", fileWith(t, "[default]\nkey=`"+secret), "missing closing"},
		"a profile with half of its SSO": {
			brokenRole, "AWS_SHARED_CREDENTIALS_FILE", fileWith(t, "[default]\nsso_region=a"), "no sso_role_name",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := withoutKeys(t, b, c.role)
			t.Setenv(c.variable, c.value)
			_, listErr := s.List(t.Context())
			_, openErr := s.Open(t.Context(), "file")
			for _, err := range []error{listErr, openErr, s.Put(t.Context(), "file", strings.NewReader("")), s.Delete(t.Context(), "file")} {
				if text := fmt.Sprint(err); !strings.Contains(text, "Access Denied") || !strings.Contains(text, c.want) || strings.Contains(text, secret) {
					t.Error(text)
				}
			}
		})
	}
}

func TestRoleErrorHidesTokens(t *testing.T) {
	t.Setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN", "first")
	t.Setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", fileWith(t, "second"))
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", fileWith(t, "third\n"))
	if got := describeRoleError(errors.New("refused: first second third")); got != "refused: [token] [token] [token]" {
		t.Error(got)
	}
}

func TestAnonymousAccess(t *testing.T) {
	b := startBucket(t, func(kind string, h http.Header) bool { return !denyAnonymous(kind, h) })
	if _, err := withoutKeys(t, b, brokenRole).List(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestRoleRecovers: the store asks until it has credentials, and again when they expire.
func TestRoleRecovers(t *testing.T) {
	var asked atomic.Int32
	b := startBucket(t, func(kind string, h http.Header) bool { return kind != "list" || denyAnonymous(kind, h) })
	s := withoutKeys(t, b, func(w http.ResponseWriter, r *http.Request) {
		if year, works := map[int32]int{2: 2000, 4: 2200}[asked.Add(1)]; works {
			fmt.Fprintf(w, `{"AccessKeyID":"a","SecretAccessKey":"b","Expiration":"%d-01-01T00:00:00Z"}`, year)
		} else {
			brokenRole(w, r)
		}
	})
	for i, works := range []bool{false, true, false, true, true} {
		if _, err := s.List(t.Context()); (err == nil) != works {
			t.Errorf("request %d: %v", i, err)
		}
	}
	if err := s.Delete(t.Context(), "file"); err == nil || strings.Contains(err.Error(), "credentials") || asked.Load() != 4 {
		t.Errorf("a refusal with credentials, after %d questions for them: %v", asked.Load(), err)
	}
}
