//go:build week

package week

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// The tenants. Customers who will be erased are of one without announcements, which could cross the erasure.
const (
	usualTenant    = "acme"
	floodingTenant = "bulk"
	quietTenant    = "solo"
)

// nightZone has no 09:00 within the week.
const nightZone = "Week/Night"

// account is a customer as they know themselves.
type account struct {
	id    int64
	email string
}

func (a account) group() string { return fmt.Sprint("customer/", a.id) }

// public is what the people outside the shop remember.
type public struct {
	mu       sync.Mutex
	serial   int
	buyers   []account // have acted, so no drip is on its way to them
	erasedAt map[string]time.Time
}

func (p *public) next() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serial++
	return p.serial
}

func (p *public) allBuyers() []account {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.buyers)
}

var customersClient = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}

// request calls the shop, and returns the ID of what that has created. No trouble of the workers may fail it.
func (w *week) request(method, path, body string) int64 {
	w.gate.RLock()
	defer w.gate.RUnlock()
	req, _ := http.NewRequestWithContext(w.Context(), method, "http://"+w.web.http+path, bytes.NewBufferString(body))
	resp, err := customersClient.Do(req)
	if err != nil {
		if w.Context().Err() == nil {
			w.Errorf("%s %s: %v", method, path, err)
		}
		return 0
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	var created struct{ ID int64 }
	if resp.StatusCode != http.StatusNoContent && (resp.StatusCode != http.StatusCreated || json.Unmarshal(text, &created) != nil) {
		w.Errorf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return created.ID
}

// addZone creates a time zone in which it is 09:00 at that time.
func (w *week) addZone(name string, nine time.Time) {
	w.nines[name] = nine.Truncate(time.Second)
	w.write(filepath.Join("zones", name), zoneWithNineAt(nine))
}

func (w *week) newAddressee(tenant string) string {
	return fmt.Sprintf("%d@%s.example", w.public.next(), tenant)
}

func (w *week) signUpAs(email, tenant, zone string) account {
	return account{w.request("POST", "/customers", fmt.Sprintf(`{"tenant": %q, "email": %q, "zone": %q}`, tenant, email, zone)), email}
}

// signUp adds a customer who does nothing.
func (w *week) signUp(tenant string) account {
	return w.signUpAs(w.newAddressee(tenant), tenant, nightZone)
}

// signUpAnd adds a customer who does something when a step of the drip comes. The channel has them when that is done.
func (w *week) signUpAnd(tenant, zone string, step int, react func(account)) <-chan account {
	email, known, done := w.newAddressee(tenant), make(chan account, 1), make(chan account, 1)
	w.mail.onMail(email, dripSubjects[step], func() {
		a := <-known
		react(a)
		done <- a
	})
	known <- w.signUpAs(email, tenant, zone)
	return done
}

func (w *week) awaitReaction(done <-chan account) account {
	w.Helper()
	w.await("a customer has reacted to the drip", func() bool { return len(done) > 0 })
	return <-done
}

func (w *week) activate(a account) {
	w.request("POST", fmt.Sprintf("/customers/%d/activate", a.id), "")
}

// order returns the subject of the order's confirmation.
func (w *week) order(a account, product string) string {
	id := w.request("POST", fmt.Sprintf("/customers/%d/orders", a.id), fmt.Sprintf(`{"product": %q, "quantity": 1}`, product))
	w.request("POST", fmt.Sprintf("/orders/%d/paid", id), "")
	return fmt.Sprintf(orderSubject, id)
}

func (w *week) becomeBuyer(a account) {
	w.order(a, "kettle")
	w.public.mu.Lock()
	defer w.public.mu.Unlock()
	w.public.buyers = append(w.public.buyers, a)
}

func (w *week) erase(a account) {
	w.request("DELETE", fmt.Sprint("/customers/", a.id), "")
	w.public.mu.Lock()
	defer w.public.mu.Unlock()
	w.public.erasedAt[a.email] = time.Now()
}

// leave erases a customer, unless their welcome mail could cross the erasure on its way.
func (w *week) leave(a account) {
	if w.mail.has(a.email, welcomeSubject) {
		w.erase(a)
	}
}

const plenty = 1_000_000

// stock also gives the product a new description.
func (w *week) stock(tenant, product string, n int) {
	w.request("PUT", "/tenants/"+tenant+"/products/"+product, fmt.Sprintf(`{"description": "model%d", "stock": %d}`, w.public.next(), n))
}

// announce returns the text of the announcement.
func (w *week) announce(tenant string) string {
	text := fmt.Sprint("sale ", w.public.next())
	w.request("POST", "/tenants/"+tenant+"/announcements", fmt.Sprintf(`{"text": %q}`, text))
	return text
}

// open fills the shelves, and brings the first customers. Their mornings are spread over the first 160 minutes, so
// that digests are due in the earlier troubles.
func (w *week) open() {
	w.addZone(nightZone, time.Now().Add(12*time.Hour))
	w.stock(usualTenant, "kettle", plenty)
	w.stock(quietTenant, "kettle", plenty)
	for range floodedCustomers {
		w.signUp(floodingTenant)
	}
	var regulars []<-chan account
	for i := range 20 {
		zone := fmt.Sprint("Week/Morning", i)
		w.addZone(zone, time.Now().Add(time.Duration(10+8*i)**minute))
		regulars = append(regulars, w.signUpAnd(usualTenant, zone, 0, w.becomeBuyer))
	}
	for _, done := range regulars {
		w.awaitReaction(done)
	}
}

// startTraffic keeps customers coming until stop is called. The rates are for each real second, because that is what the machine can afford.
func (w *week) startTraffic() (stop func()) {
	comers, shoppers := w.newChance(), w.newChance()
	second := time.Second / time.Duration(*pace)
	stops := []func(){
		w.repeat(second/2, func() {
			switch step := comers.IntN(2); comers.IntN(5) {
			case 0:
				w.signUpAnd(usualTenant, nightZone, step, w.activate)
			case 1:
				w.signUpAnd(usualTenant, nightZone, step, w.becomeBuyer)
			case 2:
				w.signUpAnd(quietTenant, nightZone, step, w.leave)
			default:
				w.signUp(usualTenant)
			}
		}),
		w.repeat(second/2, func() { // several at once, so that they could overtake each other
			buyers := w.public.allBuyers()
			buyer := buyers[shoppers.IntN(len(buyers))]
			for range 1 + shoppers.IntN(3) {
				w.order(buyer, "kettle")
			}
		}),
		w.repeat(second, func() { w.stock(usualTenant, fmt.Sprint("lamp", w.public.next()%5), plenty) }),
	}
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}
