package main

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"time"
)

// madeUpMailServer sends nothing. It takes its time, and fails one call in eight.
type madeUpMailServer struct{}

func (madeUpMailServer) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	select {
	case <-time.After(50*time.Millisecond + rand.N(400*time.Millisecond)):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	status := http.StatusAccepted
	if rand.N(8) == 0 {
		status = http.StatusServiceUnavailable
	}
	return &http.Response{StatusCode: status, Body: http.NoBody}, nil
}

var (
	madeUpTenants  = []string{"acme", "acme", "acme", "birch", "cedar"}
	madeUpProducts = []string{"kettle", "lamp", "chair"}
	madeUpZones    = []string{"Europe/Berlin", "America/New_York", "Asia/Tokyo", "Asia/Kolkata", "Australia/Sydney", "America/Sao_Paulo"}
)

// crowd plays customers and sellers. Like real people, they change the shop only through its routes.
type crowd struct {
	db   *sql.DB
	shop string // its URL
	size int
}

// playCustomers keeps the shop busy until ctx ends.
func playCustomers(ctx context.Context, db *sql.DB, shop string, size int) {
	c := crowd{db, shop, size}
	err := c.open(ctx)
	tick := time.Tick(250 * time.Millisecond)
	for ctx.Err() == nil {
		if err != nil {
			slog.Warn("shop: a made-up request failed", "error", err)
		}
		select {
		case <-tick:
			err = c.act(ctx)
		case <-ctx.Done():
		}
	}
}

// open fills a shop that has no customers, and gives the person on call something to repair: an order for a piano
// that is out of stock, with another order behind it.
func (c crowd) open(ctx context.Context) error {
	if known, err := column[int64](ctx, c.db, `SELECT id FROM customers LIMIT 1`); err != nil || len(known) > 0 {
		return err
	}
	for _, tenant := range madeUpTenants {
		for _, name := range madeUpProducts {
			if err := c.describe(ctx, tenant, name); err != nil {
				return err
			}
		}
	}
	if _, err := call(ctx, http.MethodPut, c.shop+"/tenants/acme/products/piano", product{Description: "A grand piano"}); err != nil {
		return err
	}
	pianist, err := call(ctx, http.MethodPost, c.shop+"/customers", newCustomer{Tenant: "acme", Email: "ada@example.com", Zone: pick(madeUpZones)})
	if err != nil {
		return err
	}
	for _, name := range []string{"piano", "chair"} {
		if err := c.buy(ctx, pianist, name); err != nil {
			return err
		}
	}
	for range c.size - 1 {
		if _, err := c.signUp(ctx, pick(madeUpTenants)); err != nil {
			return err
		}
	}
	return c.announce(ctx, "acme")
}

// act makes one random request. A new customer replaces each customer who leaves. The first customer, who has
// ordered the piano, stays.
func (c crowd) act(ctx context.Context) error {
	ids, err := column[int64](ctx, c.db, `SELECT id FROM customers WHERE id > 1 AND email LIKE '%@example.com' ORDER BY id DESC LIMIT $1`, c.size)
	if err != nil {
		return err
	}
	chance := rand.N(1000)
	switch {
	case len(ids) < max(c.size-1, 1):
		_, err = c.signUp(ctx, pick(madeUpTenants))
	case chance < 30:
		_, err = call(ctx, http.MethodDelete, fmt.Sprint(c.shop, "/customers/", pick(ids)), struct{}{})
	case chance < 32:
		err = c.announce(ctx, pick(madeUpTenants))
	case chance < 60:
		_, err = call(ctx, http.MethodPost, fmt.Sprint(c.shop, "/customers/", pick(ids), "/activate"), struct{}{})
	case chance < 700:
		err = c.describe(ctx, pick(madeUpTenants), pick(madeUpProducts))
	case chance < 710:
		_, err = c.order(ctx, pick(ids), pick(madeUpProducts))
	default:
		err = c.buy(ctx, pick(ids), pick(madeUpProducts))
	}
	return err
}

func (c crowd) signUp(ctx context.Context, tenant string) (int64, error) {
	email := fmt.Sprintf("customer%d@example.com", rand.N(1_000_000))
	return call(ctx, http.MethodPost, c.shop+"/customers", newCustomer{Tenant: tenant, Email: email, Zone: pick(madeUpZones)})
}

// order returns the ID of the order, which is not paid yet.
func (c crowd) order(ctx context.Context, customer int64, name string) (int64, error) {
	return call(ctx, http.MethodPost, fmt.Sprint(c.shop, "/customers/", customer, "/orders"), newOrder{Product: name, Quantity: 1})
}

// buy orders a product, and plays the payment provider.
func (c crowd) buy(ctx context.Context, customer int64, name string) error {
	order, err := c.order(ctx, customer, name)
	if err == nil {
		_, err = call(ctx, http.MethodPost, fmt.Sprint(c.shop, "/orders/", order, "/paid"), struct{}{})
	}
	return err
}

func (c crowd) describe(ctx context.Context, tenant, name string) error {
	body := product{Description: "A " + pick([]string{"red", "green", "blue"}) + " " + name, Stock: 1000}
	_, err := call(ctx, http.MethodPut, c.shop+"/tenants/"+tenant+"/products/"+name, body)
	return err
}

func (c crowd) announce(ctx context.Context, tenant string) error {
	_, err := call(ctx, http.MethodPost, c.shop+"/tenants/"+tenant+"/announcements", newAnnouncement{Text: "Everything must go."})
	return err
}

// call makes a request, and returns the ID of what it has created.
func call[T any](ctx context.Context, method, url string, body T) (int64, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(text))
	if err != nil {
		return 0, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	var answer created
	switch resp.StatusCode {
	case http.StatusCreated:
		err = json.NewDecoder(resp.Body).Decode(&answer)
	case http.StatusNoContent:
	default:
		err = fmt.Errorf("%s %s: %s", method, url, resp.Status)
	}
	return answer.ID, err
}

func pick[T any](from []T) T { return from[rand.N(len(from))] }
