package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// A Dialect names a kind of database.
type Dialect string

// The dialects.
const (
	PostgreSQL Dialect = "postgresql"
	MySQL      Dialect = "mysql" // also MariaDB
	SQLite     Dialect = "sqlite"
)

// The table is a stored form, so every later release reads it. A relay ignores the fields of request that it does not
// know, so a row needs a new version if that would change its meaning. Only request and payload may differ between
// versions, because a relay must know the job and the group of a row that it cannot read.
//
//	id            the order of the rows
//	token         is random, and never returns, as an id may after a restore
//	version       of the row: itemVersion, cancelVersion or signalVersion
//	job           its ID
//	item_group    TriggerRequest.Group; a signal has that of its relays.SignalLine
//	request       its other fields, and the caller, as storedRequest
//	payload       its bytes, or the value of a signal
//	payload_size  their number, by which a relay limits its memory
//	written_at    by the writer's clock, in Unix nanoseconds
//	held          1 once a relay has failed to store the row, and 2 once a signal is refused; it never falls
//	last_error    why
const columns = "id, token, version, job, item_group, request, payload, payload_size, written_at, held, last_error"

// insertInto begins a statement that writes a row.
const insertInto = "INSERT INTO {table} (token, version, job, item_group, request, payload, payload_size, written_at)"

// schemas have the statements that create a table. {schema} is empty or ends with a dot.
var schemas = map[Dialect][]string{
	PostgreSQL: {
		`CREATE TABLE IF NOT EXISTS {table} (
  id           BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  token        TEXT NOT NULL,
  version      SMALLINT NOT NULL CHECK (version > 0),
  job          TEXT NOT NULL,
  item_group   TEXT NOT NULL,
  request      TEXT NOT NULL,
  payload      BYTEA,
  payload_size INTEGER NOT NULL,
  written_at   BIGINT NOT NULL,
  held         SMALLINT NOT NULL DEFAULT 0,
  last_error   TEXT
)`,
		`CREATE INDEX IF NOT EXISTS {name}_state ON {table} (version, held, id)`,
		`CREATE INDEX IF NOT EXISTS {name}_group ON {table} (item_group, job, id)`,
	},
	MySQL: { // binary columns keep a name as it is, whatever the character set of the connection
		`CREATE TABLE IF NOT EXISTS {table} (
  id           BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
  token        VARBINARY(32) NOT NULL,
  version      SMALLINT NOT NULL CHECK (version > 0),
  job          VARBINARY(256) NOT NULL,
  item_group   VARBINARY(256) NOT NULL,
  request      BLOB NOT NULL,
  payload      MEDIUMBLOB,
  payload_size INTEGER NOT NULL,
  written_at   BIGINT NOT NULL,
  held         SMALLINT NOT NULL DEFAULT 0,
  last_error   TEXT,
  INDEX by_state (version, held, id),
  INDEX by_group (item_group, job, id)
) ENGINE = InnoDB`,
	},
	SQLite: { // the payload is last, because SQLite walks through a long value to reach the next column
		`CREATE TABLE IF NOT EXISTS {table} (
  id           INTEGER PRIMARY KEY AUTOINCREMENT,
  token        TEXT NOT NULL,
  version      INTEGER NOT NULL CHECK (version > 0),
  job          TEXT NOT NULL,
  item_group   TEXT NOT NULL,
  request      TEXT NOT NULL,
  payload_size INTEGER NOT NULL,
  written_at   INTEGER NOT NULL,
  held         INTEGER NOT NULL DEFAULT 0,
  last_error   TEXT,
  payload      BLOB
)`,
		`CREATE INDEX IF NOT EXISTS {schema}{name}_state ON "{name}" (version, held, id)`,
		`CREATE INDEX IF NOT EXISTS {schema}{name}_group ON "{name}" (item_group, job, id)`,
	},
}

// Schema returns the SQL that creates the table, for your own migrations. Afterwards, a process that only enqueues needs
// the rights SELECT and INSERT on the table, and one that calls Run also UPDATE and DELETE.
func (o Options) Schema() (string, error) {
	t, err := newTable(nil, o)
	if err != nil {
		return "", err
	}
	return strings.Join(t.schema, ";\n") + ";\n", nil
}

// tableName leaves room for the names of the indexes. It has no capitals, which the dialects treat differently.
var tableName = regexp.MustCompile(`^(?:([a-z_][a-z0-9_]{0,49})\.)?([a-z_][a-z0-9_]{0,49})$`)

func newTable(db *sql.DB, o Options) (*table, error) {
	if schemas[o.Dialect] == nil {
		return nil, invalid("Options.Dialect", "is %q; use outbox.PostgreSQL, outbox.MySQL or outbox.SQLite", o.Dialect)
	}
	t := &table{db: db, dialect: o.Dialect, name: cmp.Or(o.Table, "chronos_outbox"), writing: make(chan struct{}, 1), silence: newSilence()}
	parts := tableName.FindStringSubmatch(t.name)
	if parts == nil {
		return nil, invalid("Options.Table", "%.128q is not like outbox or shop.outbox; use at most 50 small letters, digits and underscores", t.name)
	}
	schema := ""
	if parts[1] != "" {
		schema = t.quote(parts[1]) + "."
	}
	t.setName(schema + t.quote(parts[2]))
	names := strings.NewReplacer("{table}", t.quoted, "{schema}", schema, "{name}", parts[2])
	for _, statement := range schemas[o.Dialect] {
		t.schema = append(t.schema, names.Replace(statement))
	}
	return t, nil
}

func (t *table) quote(name string) string {
	mark := `"`
	if t.dialect == MySQL {
		mark = "`"
	}
	return mark + strings.ReplaceAll(name, mark, mark+mark) + mark
}

func (t *table) setName(quoted string) {
	t.quoted = quoted
	t.insertion = t.bind(insertInto + " VALUES (?, ?, ?, ?, ?, ?, ?, ?)")
}

// resolve puts the schema into the name of the table, so that a transaction for a tenant writes where the relay reads.
// It also learns the default isolation.
func (t *table) resolve(ctx context.Context) error {
	var schema, isolation string
	var err error
	switch t.dialect {
	case SQLite:
		return nil
	case MySQL:
		err = t.db.QueryRowContext(ctx, "SELECT coalesce(database(), '')").Scan(&schema)
	case PostgreSQL:
		query := "SELECT nspname, " + defaultIsolation + " FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = to_regclass($1)"
		err = t.db.QueryRowContext(ctx, query, t.quoted).Scan(&schema, &isolation)
		t.noteIsolation(isolation)
	}
	if err == nil && !strings.Contains(t.name, ".") {
		t.setName(t.quote(schema) + "." + t.quoted)
	}
	return err
}

// createIfMissing looks first, because even CREATE TABLE IF NOT EXISTS needs the right to create tables.
func (t *table) createIfMissing(ctx context.Context) error {
	if t.checkColumns(ctx) == nil {
		return nil
	}
	notCreated := t.create(ctx)
	if err := t.checkColumns(ctx); err != nil { // another process may have been faster
		return fmt.Errorf("outbox: table %s is not usable as one of %s; check Options.Dialect and Options.Table, or apply Options.Schema: %w",
			t.name, t.dialect, errors.Join(err, notCreated))
	}
	return nil
}

func (t *table) checkColumns(ctx context.Context) error {
	return t.query(ctx, "SELECT "+columns+" FROM {table} WHERE id = ?", []any{-1}, func(*sql.Rows) error { return nil })
}

// create uses one transaction, so that a crash leaves no table without its indexes.
func (t *table) create(ctx context.Context) error {
	tx, err := t.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // without effect after Commit
	for _, statement := range t.schema {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return tx.Commit()
}
