package main

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestSupportFindsACustomerByAddress(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.signUp("acme", "bob", "UTC")
		s.signUp("acme", "ada", "UTC")
		s.do("POST /tenants/acme/announcements", `{"text": "Sale"}`)
		s.kit.Advance(time.Minute)
		s.serve("POST /customers", `{"tenant": "birch", "email": "Ada L. <Ada@example.com>", "zone": "UTC"}`)
		find := func(password, email string) *httptest.ResponseRecorder {
			r := httptest.NewRequest(http.MethodPost, "/support", strings.NewReader(url.Values{"email": {email}}.Encode()))
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			r.SetBasicAuth("operator", password)
			w := httptest.NewRecorder()
			s.support("secret").ServeHTTP(w, r)
			return w
		}
		for email, wants := range map[string][]string{
			" Ada <ADA@example.com> ": {`"/chronos/#/groups/customer%2F2"`, "key=newsletter/2", "Customer 3 of birch", "not in the dashboard yet: 2"},
			"nada@example.com":        {"No customer has this address"},
			`"><script>`:              {"No customer has this address", "&lt;script&gt;"},
		} {
			page := find("secret", email).Body.String()
			for _, want := range wants {
				if !strings.Contains(page, want) || strings.Contains(page, "Customer 1 ") {
					s.Errorf("the page for %q lacks %q, or has another customer:\n%s", email, want, page)
				}
			}
		}
		if w := find("wrong", "ada@example.com"); w.Code != http.StatusUnauthorized || strings.Contains(w.Body.String(), "Customer") {
			s.Errorf("without the password: %d %s", w.Code, w.Body)
		}
	})
}
