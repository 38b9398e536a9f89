package main

import (
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/testleak"
	"github.com/chronos-go/chronos/internal/testutil/testport"
)

// asProgram is the variable that makes the binary of the tests run main.
const asProgram = "CHRONOS_TEST_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) == "" {
		os.Exit(testleak.Run(m))
	}
	main()
}

// The program is alive while it waits for the others, and ends at once when its pod is deleted.
func TestProgram(t *testing.T) {
	port, probes := testport.Addr(t), testport.Addr(t)
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-dir", t.TempDir(), "-listen", port, "-http", probes)
	cmd.Env = []string{"CHRONOS_PEERS=" + port, "CHRONOS_SECRETS=" + base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text())[:32]), asProgram + "=1", "CHRONOS_BACKUPS=" + t.TempDir()}
	var said strings.Builder
	cmd.Stderr = &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for began := time.Now(); probe(t, probes, "/livez") != http.StatusOK; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			t.Error("it is not alive")
			break
		}
	}
	if code := probe(t, probes, "/readyz"); code != http.StatusServiceUnavailable {
		t.Errorf("alone, readiness is %d", code)
	}
	if _, metrics := request(t, http.MethodGet, probes+"/metrics", ""); !strings.Contains(metrics, "\nchronos_ready 0\n") {
		t.Error("alone, the metrics lack chronos_ready 0")
	}
	for _, path := range []string{"/debug/vars", "/debug/requests"} {
		if code := probe(t, probes, path); code != http.StatusNotFound {
			t.Errorf("%s answers %d", path, code)
		}
	}
	_ = cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil {
		t.Errorf("deleted while it waits: %v\n%s", err, said.String())
	}
}

func TestOnlyTheTokenGivesAccess(t *testing.T) {
	for _, c := range []struct {
		token, header string
		allowed       bool
	}{{"right", "Bearer right", true}, {"right", "Bearer wrong", false}, {"right", "", false}, {"", "Bearer ", false}} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/api/v1/cluster:recover", nil)
		r.Header.Set("Authorization", c.header)
		if _, err := withToken(c.token)(r, chronoshttp.Access{Action: chronoshttp.ActionRecover}); (err == nil) != c.allowed {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// No request is sent.
func TestPlaceOfBackups(t *testing.T) {
	for place, valid := range map[string]bool{"": false, "s3://": false, "s3://backups/orders/production": true, "s3://backups": true, "/var/backups": true} {
		if _, err := backupStore(place); (err == nil) != valid {
			t.Errorf("%q: %v", place, err)
		}
	}
}

// probe returns the status of an answer, 0 if there is none.
func probe(t *testing.T, addr, path string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}
