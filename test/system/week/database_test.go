//go:build week

package week

import (
	"database/sql"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"
)

// database says where the shop keeps its tables.
type database struct {
	driver, source string
	flags          []string // of the shop
}

func sqlite(file string) database {
	return database{"sqlite", file + "?_pragma=busy_timeout(30000)&_pragma=query_only(1)", []string{"-db", file}}
}

func postgres(source string) database { return database{"pgx", source, []string{"-postgres", source}} }

// records reads the shop's tables.
func (w *week) records() records {
	w.Helper()
	db, err := sql.Open(w.database.driver, w.database.source)
	w.must(err)
	defer db.Close()
	return records{
		customers: selectAll(w, db, `SELECT id, tenant, email, zone, coalesce(acted_at, 0) FROM customers ORDER BY id`,
			func(r *sql.Rows, c *customer) error { return r.Scan(&c.id, &c.tenant, &c.email, &c.zone, &c.acted) }),
		orders: selectAll(w, db, `SELECT o.id, o.customer, coalesce(s.id, 0) FROM orders o LEFT JOIN shipments s ON s.order_id = o.id ORDER BY o.id`,
			func(r *sql.Rows, o *order) error { return r.Scan(&o.id, &o.customer, &o.shipment) }),
		announcements: selectAll(w, db, `SELECT tenant, text, last_customer FROM announcements`,
			func(r *sql.Rows, a *announcement) error { return r.Scan(&a.tenant, &a.text, &a.lastCustomer) }),
		// Each description of the traffic is one word.
		staleProducts: selectAll(w, db, `SELECT name FROM products p WHERE NOT EXISTS (SELECT 1 FROM words WHERE product = p.id AND word = p.description)`,
			func(r *sql.Rows, name *string) error { return r.Scan(name) }),
	}
}

func selectAll[T any](w *week, db *sql.DB, query string, scan func(*sql.Rows, *T) error) (all []T) {
	w.Helper()
	rows, err := db.Query(query)
	w.must(err)
	defer rows.Close()
	for rows.Next() {
		var row T
		w.must(scan(rows, &row))
		all = append(all, row)
	}
	w.must(rows.Err())
	return all
}
