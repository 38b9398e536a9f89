package s3store_test

import (
	"fmt"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup/s3store"
)

// The options of a scheduler whose backups are in an object storage on the same machine. For Amazon S3 and
// the role of the pod or machine, Bucket is enough.
func ExampleNew() {
	bucket, err := s3store.New(s3store.Config{
		Bucket: "backups", Prefix: "orders/production",
		Endpoint: "http://127.0.0.1:9000", AccessKey: "orders", SecretKey: "from your secret store",
	})
	if err != nil {
		panic(err)
	}
	options := chronos.Options{Dir: "data/chronos", Backups: &chronos.Backups{Store: bucket, Restore: &chronos.RestoreOptions{CarryOn: true}}}
	fmt.Println(options.Backups.Store != nil)
	// Output: true
}

// A scheduler whose backups are in Amazon S3. The credentials come from the environment, or from the role of the pod
// or machine. The example is not run, because it needs a bucket.
func Example() {
	open := func() (*chronos.Scheduler, error) {
		bucket, err := s3store.New(s3store.Config{Bucket: "backups", Prefix: "orders/production", Region: "eu-central-1"})
		if err != nil {
			return nil, err
		}
		return chronos.New(chronos.Options{Dir: "data/chronos", Backups: &chronos.Backups{
			Store:   bucket,
			Restore: &chronos.RestoreOptions{CarryOn: true}, // queued work also runs after a crash
		}})
	}
	s, err := open()
	if err != nil {
		panic(err)
	}
	defer s.Close()
}
