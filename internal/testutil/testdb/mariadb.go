package testdb

import (
	"syscall"
	"testing"
)

// MariaDB starts MariaDB and returns a source for github.com/go-sql-driver/mysql, without parameters.
// It names the empty database chronos, and a user who has all rights and may grant them.
func MariaDB(t *testing.T) string {
	t.Helper()
	return MariaDBServer(t).Source
}

// MariaDBServer is MariaDB for a test that takes the server down.
func MariaDBServer(t *testing.T) *Server {
	t.Helper()
	mariadbd := program(t, "mariadb-server", "mariadbd", "/usr/sbin/mariadbd")
	install := program(t, "mariadb-server", "mariadb-install-db")
	admin := program(t, "mariadb-client", "mariadb-admin")
	s := newServer(t, syscall.SIGTERM, syscall.SIGKILL)
	s.startMySQL(mariadbd, admin, mariaDBSettings, func(settings string) {
		s.install(install, settings, "--skip-test-db", "--skip-name-resolve")
	})
	return s
}

// The character set is that of Debian's own settings.
const mariaDBSettings = `character-set-server = utf8mb4
innodb-log-file-size = 32M
`
