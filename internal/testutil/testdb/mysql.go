package testdb

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// MySQL starts the MySQL whose mysqld the variable CHRONOS_MYSQLD names, and without that variable
// MariaDB. The source and its user are like those of [MariaDB].
func MySQL(t *testing.T) string {
	t.Helper()
	return MySQLServer(t).Source
}

// MySQLServer is MySQL for a test that takes the server down.
func MySQLServer(t *testing.T) *Server {
	t.Helper()
	mysqld := os.Getenv("CHRONOS_MYSQLD")
	if mysqld == "" {
		return MariaDBServer(t)
	}
	admin := filepath.Join(filepath.Dir(mysqld), "mysqladmin")
	for _, path := range []string{mysqld, admin} {
		if _, err := os.Stat(path); err != nil || !filepath.IsAbs(path) {
			t.Fatalf("%s is missing; set CHRONOS_MYSQLD to the absolute path of a mysqld that has mysqladmin beside it", path)
		}
	}
	s := newServer(t, syscall.SIGTERM, syscall.SIGKILL)
	s.startMySQL(mysqld, admin, mySQLSettings, func(settings string) {
		s.install(mysqld, settings, "--initialize") // root gets a random password
	})
	return s
}

// startMySQL starts MySQL or MariaDB with some settings of its own. To create the data, install gets the
// flag that names all settings.
func (s *Server) startMySQL(server, admin, ownSettings string, install func(settings string)) {
	s.t.Helper()
	host, port := s.loopback()
	password := rand.Text()
	// A server that starts deletes the temporary tables that it finds, so servers cannot share /tmp.
	text := fmt.Sprintf(commonSettings, filepath.Join(s.dir, "data"), s.dir, filepath.Join(s.dir, "socket"), host, port)
	settings := "--defaults-file=" + s.write("my.cnf", text+ownSettings)
	install(settings)
	s.command = []string{server, settings, "--init-file=" + s.write("setup.sql", fmt.Sprintf(commonSetup, password))}
	s.ready = []string{admin, "--no-defaults", "--protocol=tcp", "-h", host, "-P", port, "-u", "chronos", "--password=" + password, "status"}
	s.Source = fmt.Sprintf("chronos:%s@tcp(%s:%s)/chronos", password, host, port)
	s.Start()
}

const commonSettings = `[mysqld]
datadir = %s
tmpdir = %s
socket = %s
bind-address = %s
port = %s
skip-name-resolve
`

// The X protocol would listen on a fixed port of all interfaces.
const mySQLSettings = `mysqlx = OFF
innodb-redo-log-capacity = 32M
`

// The server runs these statements at each start.
const commonSetup = `CREATE DATABASE IF NOT EXISTS chronos;
CREATE USER IF NOT EXISTS chronos IDENTIFIED BY '%s';
GRANT ALL ON *.* TO chronos WITH GRANT OPTION;
`
