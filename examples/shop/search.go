package main

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronosclient"
)

// A product is indexed when its edits have stopped for indexQuiet, and at most indexMaxDelay after the first.
const (
	indexQuiet    = 2 * time.Second
	indexMaxDelay = 30 * time.Second
)

// productRef is the payload of index.
type productRef struct {
	Product int64 `json:"product"`
}

func (r productRef) group() string { return fmt.Sprint("product/", r.Product) }

// indexWith sets p.triggerIndex for a process with a scheduler, which triggers the job directly.
func (p *shop) indexWith(job *chronos.TypedJob[productRef]) {
	p.triggerIndex = func(ctx context.Context, ref productRef) error {
		_, err := job.Trigger(ctx, ref, chronos.TriggerRequest{Group: ref.group(), Replace: true, At: time.Now().Add(indexQuiet), MaxDelay: indexMaxDelay})
		return err
	}
}

// indexThrough sets p.triggerIndex for the web tier, which triggers the job through the workers' API.
func (p *shop) indexThrough(workers *chronosclient.Client) {
	job := chronosclient.For[productRef](workers, jobIndex)
	p.triggerIndex = func(ctx context.Context, ref productRef) error {
		_, err := job.Trigger(ctx, ref, chronosclient.TriggerRequest{Group: ref.group(), Replace: true, At: time.Now().Add(indexQuiet), MaxDelay: indexMaxDelay})
		return err
	}
}

// product is the body of PUT /tenants/{tenant}/products/{name}.
type product struct {
	Description string `json:"description"`
	Stock       int64  `json:"stock"`
}

// putProduct stores a product, and triggers its indexing. It needs no outbox, because indexStale repeats a lost
// trigger.
func (p *shop) putProduct(w http.ResponseWriter, r *http.Request) error {
	tenant := r.PathValue("tenant")
	if err := checkTenant(tenant); err != nil {
		return err
	}
	body, err := readJSON[product](r)
	if err != nil {
		return err
	}
	var ref productRef
	err = p.db.QueryRowContext(r.Context(), `
		INSERT INTO products (tenant, name, description, stock) VALUES ($1, $2, $3, $4)
		ON CONFLICT (tenant, name) DO UPDATE SET description = $3, stock = $4, version = products.version + 1
		RETURNING id`, tenant, r.PathValue("name"), body.Description, body.Stock).Scan(&ref.Product)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), 2*time.Second)
	defer cancel()
	if err := p.triggerIndex(ctx, ref); err != nil {
		slog.Warn("shop: the index will be late", "product", ref.Product, "error", err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// index replaces the words of a product in the search index.
func (p *shop) index(ctx context.Context, _ chronos.Execution, ref productRef) error {
	return inTransaction(ctx, p.db, func(tx *sql.Tx) error {
		var text string
		err := tx.QueryRowContext(ctx, `UPDATE products SET indexed = version WHERE id = $1 RETURNING name || ' ' || description`, ref.Product).Scan(&text)
		if err != nil {
			return unlessGone(err)
		}
		if _, err := tx.ExecContext(ctx, `DELETE FROM words WHERE product = $1`, ref.Product); err != nil {
			return err
		}
		isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
		for word := range strings.FieldsFuncSeq(strings.ToLower(text), isSeparator) {
			if _, err := tx.ExecContext(ctx, `INSERT INTO words (product, word) VALUES ($1, $2) ON CONFLICT DO NOTHING`, ref.Product, word); err != nil {
				return err
			}
		}
		return nil
	})
}

// indexStale triggers the indexing of products whose trigger was lost, in an outage of the workers or by a
// restore.
func (p *shop) indexStale(ctx context.Context, _ chronos.Execution, _ struct{}) error {
	stale, err := column[int64](ctx, p.db, `SELECT id FROM products WHERE indexed <> version`)
	if err != nil {
		return err
	}
	for _, id := range stale {
		if err := p.triggerIndex(ctx, productRef{id}); err != nil {
			return err
		}
	}
	return nil
}

// getSearch answers with the names of the first 100 products of a tenant that have a word.
func (p *shop) getSearch(w http.ResponseWriter, r *http.Request) error {
	names, err := column[string](r.Context(), p.db, `
		SELECT p.name FROM words w JOIN products p ON p.id = w.product
		WHERE p.tenant = $1 AND w.word = $2 ORDER BY p.name LIMIT 100`, r.FormValue("tenant"), strings.ToLower(r.FormValue("q")))
	if err != nil {
		return err
	}
	writeJSON(w, http.StatusOK, append([]string{}, names...))
	return nil
}
