package drill

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/backup/s3store"
	"github.com/chronos-go/chronos/internal/backups"
	"github.com/chronos-go/chronos/internal/testutil/testport"
)

// openStore returns the store of a drill. The credentials are fixed, so that the client never looks for others.
func openStore(shared, endpoint string) (backup.Store, error) {
	if endpoint == "" {
		return backup.Dir(filepath.Join(shared, "storage", "backups")), nil
	}
	return s3store.New(s3store.Config{Endpoint: endpoint, Region: "us-east-1", Bucket: "backups", Prefix: "drill", AccessKey: "test", SecretKey: "test-secret"})
}

// startStore runs "rclone serve s3" if CHRONOS_RCLONE names that program. Otherwise the backups are in a directory.
func (d *drill) startStore() {
	d.must(os.MkdirAll(filepath.Join(d.path("storage"), "backups"), 0o700))
	if program := os.Getenv("CHRONOS_RCLONE"); program != "" {
		addr := testport.Addr(d.t)
		server := exec.Command(program, "serve", "s3", "--config", "", "--addr", addr, "--auth-key", "test,test-secret", "-q", d.path("storage"))
		d.must(server.Start())
		d.t.Cleanup(func() { _, _ = server.Process.Kill(), server.Wait() })
		d.await("the S3 server", func() bool {
			conn, err := net.Dial("tcp", addr)
			return err == nil && conn.Close() == nil
		})
		d.s3 = "http://" + addr
	} else {
		d.t.Log("CHRONOS_RCLONE does not name an S3 server, so the backups are in a directory")
	}
	var err error
	d.store, err = openStore(d.dir, d.s3)
	d.must(err)
}

// newestBackup returns the time of the newest backup, zero if there is none.
func (d *drill) newestBackup() time.Time {
	files, err := backups.List(d.t.Context(), d.store)
	if d.must(err); len(files) == 0 {
		return time.Time{}
	}
	return files[0].Time
}
