-- Times are milliseconds since 1970. For SQLite, database.go rewrites the type of the IDs.

CREATE TABLE IF NOT EXISTS customers (
	id       BIGSERIAL PRIMARY KEY,
	tenant   TEXT NOT NULL,
	email    TEXT NOT NULL,
	zone     TEXT NOT NULL,
	acted_at BIGINT -- when the customer first activated the account, or ordered
);
CREATE INDEX IF NOT EXISTS customers_of_tenant ON customers (tenant, id);
CREATE INDEX IF NOT EXISTS customers_by_email ON customers (lower(email));

-- The customers who want no digest.
CREATE TABLE IF NOT EXISTS unsubscribed (
	customer BIGINT PRIMARY KEY REFERENCES customers ON DELETE CASCADE
);

CREATE TABLE IF NOT EXISTS products (
	id          BIGSERIAL PRIMARY KEY,
	tenant      TEXT NOT NULL,
	name        TEXT NOT NULL,
	description TEXT NOT NULL,
	stock       BIGINT NOT NULL,
	version     BIGINT NOT NULL DEFAULT 1,
	indexed     BIGINT NOT NULL DEFAULT 0, -- the version that words has
	UNIQUE (tenant, name)
);

CREATE TABLE IF NOT EXISTS words (
	product BIGINT NOT NULL REFERENCES products,
	word    TEXT NOT NULL,
	PRIMARY KEY (product, word)
);
CREATE INDEX IF NOT EXISTS products_with_word ON words (word);

CREATE TABLE IF NOT EXISTS orders (
	id       BIGSERIAL PRIMARY KEY,
	customer BIGINT NOT NULL REFERENCES customers ON DELETE CASCADE,
	product  BIGINT NOT NULL REFERENCES products,
	quantity BIGINT NOT NULL,
	status   TEXT NOT NULL DEFAULT 'placed' -- then reserved and shipped, or else expired
);
CREATE INDEX IF NOT EXISTS orders_of_customer ON orders (customer);

CREATE TABLE IF NOT EXISTS shipments (
	id       BIGSERIAL PRIMARY KEY, -- in the order in which the parcels have left
	order_id BIGINT NOT NULL UNIQUE REFERENCES orders ON DELETE CASCADE
);

CREATE TABLE IF NOT EXISTS announcements (
	id            BIGSERIAL PRIMARY KEY,
	tenant        TEXT NOT NULL,
	text          TEXT NOT NULL,
	last_customer BIGINT NOT NULL -- later ones do not get it
);

CREATE TABLE IF NOT EXISTS newsletters (
	id           BIGSERIAL PRIMARY KEY,
	announcement BIGINT NOT NULL REFERENCES announcements,
	customer     BIGINT NOT NULL REFERENCES customers ON DELETE CASCADE,
	UNIQUE (announcement, customer)
);
CREATE INDEX IF NOT EXISTS newsletters_of_customer ON newsletters (customer);

CREATE TABLE IF NOT EXISTS outbox (
	id         BIGSERIAL PRIMARY KEY,
	job        TEXT NOT NULL,
	item_group TEXT NOT NULL,
	item_key   TEXT NOT NULL, -- random unless a signal needs it, because a database that is restored repeats its IDs
	payload    TEXT NOT NULL,
	passed_at  BIGINT NOT NULL DEFAULT 0 -- when Chronos got the item; 0 while it waits
);
CREATE INDEX IF NOT EXISTS outbox_by_time ON outbox (passed_at, job, id);
CREATE INDEX IF NOT EXISTS outbox_by_group ON outbox (item_group);
