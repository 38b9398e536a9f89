package main

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testdb" // starts a server; in a copy of the shop, use your own
)

func TestWebTierAndWorkerOnPostgres(t *testing.T) {
	postgres := testdb.Postgres(t)
	worker := startProcess(t, "token", "Metrics", "-role", "worker", "-dir", t.TempDir(), "-postgres", postgres, "-day", "100ms", "-digest", "* * * * * *")
	web := startProcess(t, "token", "Shop", "-role", "web", "-workers", worker["Dashboard"], "-postgres", postgres, "-customers", "10")
	shop, _, _ := strings.Cut(web["Shop"], "/search")
	executions := worker["Dashboard"] + "api/v1/executions?status=succeeded&job="

	awaitPage(t, executions+jobAnnounce, "token", `"job":"announce"`) // the made-up shop is open
	if _, err := call(t.Context(), http.MethodPut, shop+"/tenants/acme/products/tea", product{Description: "a kettle's friend", Stock: 1}); err != nil {
		t.Fatal(err)
	}
	awaitPage(t, web["Shop"], "", `"tea"`)
	for _, job := range []string{jobSignup, jobDrip, jobStopDrip, jobSettle, jobFulfill, jobConfirm, "newsletter", "digest"} {
		awaitPage(t, executions+job, "token", `"job":"`+job+`"`)
	}
	if _, err := call(t.Context(), http.MethodDelete, shop+"/customers/1", ""); err != nil {
		t.Fatal(err)
	}
	awaitPage(t, executions+jobErase, "token", `"job":"erase"`)
}

func TestStartWaitsForNoWriter(t *testing.T) {
	postgres := testdb.Postgres(t)
	db, err := openDatabase(t.Context(), "", postgres)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	tx, err := db.BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	if err := enqueue(t.Context(), tx, jobSignup, "", customerRef{1}); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	second, err := openDatabase(ctx, "", postgres)
	if err != nil {
		t.Fatal(err)
	}
	second.Close()
}
