package testdb

import (
	"crypto/rand"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
)

// Postgres starts PostgreSQL and returns a connection string for its superuser. A further role needs
// a password, too.
func Postgres(t *testing.T) string {
	t.Helper()
	return PostgresServer(t).Source
}

// PostgresServer is Postgres for a test that takes the server down.
func PostgresServer(t *testing.T) *Server {
	t.Helper()
	initdb := program(t, "postgresql", "initdb", "/usr/lib/postgresql/*/bin/initdb")
	initdb, err := filepath.EvalSymlinks(initdb) // the other programs are next to the file
	if err != nil {
		t.Fatal(err)
	}
	bin := filepath.Dir(initdb)
	password := rand.Text()

	// SIGKILL would reach only the first of the server's processes. SIGQUIT ends them all, without a checkpoint.
	s := newServer(t, syscall.SIGINT, syscall.SIGQUIT)
	host, port := s.loopback()
	data := filepath.Join(s.dir, "data")
	passwordFile := s.write("password", password)
	s.install(initdb, "-D", data, "-U", "chronos", "--auth=scram-sha-256", "--pwfile", passwordFile, "--encoding=UTF8", "--locale=C", "--no-sync")
	s.command = []string{filepath.Join(bin, "postgres"), "-D", data, "-k", s.dir, "-h", host, "-p", port}
	s.ready = []string{filepath.Join(bin, "pg_isready"), "-q", "-h", host, "-p", port, "-U", "chronos"}
	s.Source = fmt.Sprintf("host=%s port=%s user=chronos password=%s dbname=postgres sslmode=disable", host, port, password)
	s.Start()
	return s
}
