package main

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"regexp"

	"github.com/chronos-go/chronos"
)

// tenantName matches the valid names of tenants. A tenant is a seller with customers and products of its own.
var tenantName = regexp.MustCompile(`^[a-z0-9-]{1,64}$`)

func checkTenant(name string) error {
	if !tenantName.MatchString(name) {
		return fmt.Errorf("%w: tenant is not 1 to 64 of a-z, 0-9 and -", errInvalid)
	}
	return nil
}

// announcementRef is the payload of announce.
type announcementRef struct {
	Announcement int64 `json:"announcement"`
}

// newsletterRef is the payload of one mail of an announcement. Its item is in the tenant's group, where erasing the
// customer does not reach it. So it names a row that is deleted with the customer, and not the customer.
type newsletterRef struct {
	Newsletter int64 `json:"newsletter"`
}

// newAnnouncement is the body of POST /tenants/{tenant}/announcements.
type newAnnouncement struct {
	Text string `json:"text"`
}

func (p *shop) postAnnouncement(w http.ResponseWriter, r *http.Request) error {
	ctx, tenant := r.Context(), r.PathValue("tenant")
	if err := checkTenant(tenant); err != nil {
		return err
	}
	a, err := readJSON[newAnnouncement](r)
	if err != nil {
		return err
	}
	var ref announcementRef
	err = inTransaction(ctx, p.db, func(tx *sql.Tx) error {
		err := tx.QueryRowContext(ctx, `
			INSERT INTO announcements (tenant, text, last_customer) VALUES ($1, $2, (SELECT coalesce(max(id), 0) FROM customers))
			RETURNING id`, tenant, a.Text).Scan(&ref.Announcement)
		if err != nil {
			return err
		}
		return enqueue(ctx, tx, jobAnnounce, "tenant/"+tenant, ref)
	})
	if err != nil {
		return err
	}
	writeJSON(w, http.StatusCreated, created{ref.Announcement})
	return nil
}

// announce triggers a newsletter for each customer of the tenant. All these items are in the tenant's group.
// Groups take turns, so a tenant with a million customers delays no other tenant.
func (p *shop) announce(ctx context.Context, x chronos.Execution, ref announcementRef) error {
	nextPage := func(after int64) ([]int64, error) {
		return column[int64](ctx, p.db, `
			SELECT c.id FROM announcements a JOIN customers c ON c.tenant = a.tenant
			WHERE a.id = $1 AND c.id > $2 AND c.id <= a.last_customer ORDER BY c.id LIMIT $3`, ref.Announcement, after, pageSize)
	}
	return walk(ctx, nextPage, func(customers []int64) error {
		mails, err := p.addNewsletters(ctx, ref, customers[0], customers[len(customers)-1])
		if err != nil {
			return err
		}
		_, err = p.newsletter.TriggerAll(ctx, mails, func(m newsletterRef) chronos.TriggerRequest {
			return chronos.TriggerRequest{Group: x.Group, Key: fmt.Sprint("newsletter/", m.Newsletter)}
		})
		return err
	})
}

// addNewsletters stores a newsletter for each of the tenant's customers from first to last. A repeated call returns the
// same ones.
func (p *shop) addNewsletters(ctx context.Context, ref announcementRef, first, last int64) ([]newsletterRef, error) {
	_, err := p.db.ExecContext(ctx, `
		INSERT INTO newsletters (announcement, customer)
		SELECT a.id, c.id FROM announcements a JOIN customers c ON c.tenant = a.tenant
		WHERE a.id = $1 AND c.id BETWEEN $2 AND $3 ON CONFLICT DO NOTHING`, ref.Announcement, first, last)
	if err != nil {
		return nil, err
	}
	ids, err := column[int64](ctx, p.db, `
		SELECT id FROM newsletters WHERE announcement = $1 AND customer BETWEEN $2 AND $3 ORDER BY customer`, ref.Announcement, first, last)
	mails := make([]newsletterRef, len(ids))
	for i, id := range ids {
		mails[i] = newsletterRef{id}
	}
	return mails, err
}

// sendNewsletter mails an announcement to one customer.
func (p *shop) sendNewsletter(ctx context.Context, _ chronos.Execution, ref newsletterRef) error {
	m := message{Subject: "News"}
	var announcement, customer int64
	err := p.db.QueryRowContext(ctx, `
		SELECT a.id, a.text, c.id, c.email
		FROM newsletters n JOIN announcements a ON a.id = n.announcement JOIN customers c ON c.id = n.customer
		WHERE n.id = $1`, ref.Newsletter).Scan(&announcement, &m.Text, &customer, &m.To)
	if err != nil {
		return unlessGone(err)
	}
	return p.mail.send(ctx, fmt.Sprint("newsletter/", announcement, "/", customer), m)
}
