package main

import (
	"context"
	"html/template"
	"net/http"
	"net/mail"
	"net/url"
	"strings"

	"github.com/chronos-go/chronos/chronoshttp"
)

// Chronos never sees an address, so its search cannot find one. The page for the support asks the database instead, and
// leads to the customer's group in the dashboard. The form uses POST, which keeps addresses out of access logs.
var supportPage = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Support</title>
<style>body { font-family: system-ui; max-width: 40rem; margin: 2rem auto; padding: 0 1rem } input, button { font: inherit; padding: .4rem }</style>
<h1>Find a customer</h1>
<form method="post"><label>Address <input name="email" value="{{.Email}}" required autofocus></label> <button>Find</button></form>
{{range .Accounts -}}
<h2>Customer {{.ID}} of {{.Tenant}}</h2>
<p><a href="{{.Page}}">See their mails and orders in the dashboard</a></p>
{{if .InOutbox}}<p>Items that wait in the outbox, and are not in the dashboard yet: {{.InOutbox}}</p>
{{end}}{{range .Newsletters}}<p><a href="/chronos/#/executions?key=newsletter/{{.}}">Newsletter {{.}}</a></p>
{{end}}{{else}}{{if .Email}}<p>No customer has this address.</p>
{{end}}{{end}}`))

// account is a customer as the support sees them. An address may have several, also of one tenant.
type account struct {
	ID, InOutbox int64
	Tenant       string
	Newsletters  []int64 // the newest; their items are in the tenant's group
}

// Page returns the address of the customer's group in the dashboard.
func (a account) Page() string {
	return "/chronos/#/groups/" + url.PathEscape(customerRef{a.ID}.group())
}

// support serves the page to those who may use the dashboard.
func (p *shop) support(token string) endpoint {
	isSignedIn := func(r *http.Request) bool {
		_, err := withToken(token)(r, chronoshttp.Access{})
		return err == nil
	}
	return func(w http.ResponseWriter, r *http.Request) error {
		if !isSignedIn(r) {
			w.Header().Set("WWW-Authenticate", challenge)
			http.Error(w, "sign in as for the dashboard", http.StatusUnauthorized)
			return nil
		}
		email := strings.TrimSpace(r.PostFormValue("email"))
		if pasted, err := mail.ParseAddress(email); err == nil { // it may have a name
			email = pasted.Address
		}
		accounts, err := p.accountsOf(r.Context(), email)
		if err != nil {
			return err
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_ = supportPage.Execute(w, map[string]any{"Email": email, "Accounts": accounts}) // it fails only if the caller has gone
		return nil
	}
}

func (p *shop) accountsOf(ctx context.Context, email string) ([]account, error) {
	ids, err := column[int64](ctx, p.db, `SELECT id FROM customers WHERE lower(email) = lower($1) ORDER BY id`, email)
	if err != nil {
		return nil, err
	}
	accounts := make([]account, len(ids))
	for i, id := range ids {
		a := &accounts[i]
		err := p.db.QueryRowContext(ctx, `SELECT id, tenant, (SELECT count(*) FROM outbox WHERE item_group = $1 AND passed_at = 0) FROM customers WHERE id = $2`,
			customerRef{id}.group(), id).Scan(&a.ID, &a.Tenant, &a.InOutbox)
		if err != nil {
			return nil, err
		}
		if a.Newsletters, err = column[int64](ctx, p.db, `SELECT id FROM newsletters WHERE customer = $1 ORDER BY id DESC LIMIT 5`, id); err != nil {
			return nil, err
		}
	}
	return accounts, nil
}
