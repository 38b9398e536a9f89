//go:build week

package week

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
)

// withInvoices gives the shop a job whose payload is a whole document. Its retries end within an outage, so the
// repair meets both waiting and failed items.
var withInvoices = []edit{
	{"shop.go", "chronos.Define(s, job(jobSignup), p.signup)", `chronos.Define(s, job(jobSignup), p.signup)
		archive := newMailer(p.mail.url+"/invoices", "", mailTransport())
		invoice := job("invoice")
		invoice.Retry = chronos.Retry{MaxAttempts: 3, Initial: 20 * time.Second}
		chronos.Define(s, invoice, func(ctx context.Context, _ chronos.Execution, m message) error { return archive.send(ctx, m.Subject, m) })`},
	{"worker.go", "AllowPayloads: true,", "AllowPayloads: true, AllowBackup: true,"},
}

// archive receives invoices, and knows which ones the shop has accepted. An invoice is named by its checksum.
type archive struct {
	mu       sync.Mutex
	down     bool
	accepted []string
	received map[string]bool
}

func checksum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

func (a *archive) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m mail
	err := json.NewDecoder(r.Body).Decode(&m)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil || a.down {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	a.received[checksum(m.Text)] = true
}

func (a *archive) setDown(down bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.down = down
}

// missing counts the accepted invoices that have not arrived intact.
func (a *archive) missing() (count int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range a.accepted {
		if !a.received[name] {
			count++
		}
	}
	return count
}

// order asks the workers to send an invoice of that size. The status is 0 if they have not answered.
func (a *archive) order(w *week, size int) (status int, answer string) {
	content := make([]byte, size/4*3)
	rand.Read(content)
	text := base64.StdEncoding.EncodeToString(content)
	body := fmt.Appendf(nil, `{"payload_json": {"subject": "%s", "text": "%s"}}`, checksum(text), text)
	req, _ := http.NewRequestWithContext(w.Context(), "POST", w.api+"/api/v1/jobs/invoice:trigger", bytes.NewReader(body))
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := customersClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	reply, _ := io.ReadAll(resp.Body)
	if resp.StatusCode == http.StatusAccepted {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.accepted = append(a.accepted, checksum(text))
	}
	return resp.StatusCode, string(reply)
}
