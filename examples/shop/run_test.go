package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// startProcess runs the shop until the test ends. It returns the last word of each line that it prints, by the first.
func startProcess(t *testing.T, token, lastLine string, args ...string) map[string]string {
	c, err := parseConfig(append(args, "-http", "127.0.0.1:0"), func(name string) string {
		return map[string]string{"SHOP_TOKEN": token}[name]
	}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	printed, out := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		defer out.Close()
		ended <- run(ctx, c, out)
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	lines := map[string]string{}
	for scanner := bufio.NewScanner(printed); lines[lastLine] == ""; {
		if !scanner.Scan() {
			t.Fatalf("the shop has ended after %v", lines)
		}
		words := strings.Fields(scanner.Text())
		lines[words[0]] = words[len(words)-1]
	}
	return lines
}

// awaitPage waits until a page has a text.
func awaitPage(t *testing.T, url, password, text string) {
	t.Helper()
	var page []byte
	for range 1200 {
		req, _ := http.NewRequest(http.MethodGet, url, nil)
		req.SetBasicAuth("operator", password)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		page, _ = io.ReadAll(resp.Body)
		resp.Body.Close()
		if strings.Contains(resp.Status+string(page), text) {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatalf("%s lacks %q:\n%.2000s", url, text, page)
}

func TestOneProcessHasSomethingToShow(t *testing.T) {
	printed := startProcess(t, "", "Shop", "-dir", t.TempDir(), "-customers", "20")
	dashboard, password := printed["Dashboard"], printed["user"]
	awaitPage(t, dashboard, "wrong", "401 Unauthorized")
	awaitPage(t, dashboard, password, "200 OK")
	awaitPage(t, dashboard+"api/v1/groups", password, "out of stock")
	awaitPage(t, printed["Support"], "wrong", "401 Unauthorized")
	awaitPage(t, printed["Support"], password, "Find a customer")
	awaitPage(t, printed["Metrics"], "", `handler="newsletter"`)
	awaitPage(t, printed["Shop"], "", `["kettle"]`)
	awaitPage(t, printed["Metrics"]+"-mistyped", "", "404 Not Found") // and not 503, as during the start
}

func TestFlagsThatCannotWork(t *testing.T) {
	for _, c := range []struct{ args, token, want string }{
		{"worker", "", `"worker" is no flag`},
		{"-role boss", "", `-role is "boss"`},
		{"-role worker", "", "SHOP_TOKEN is empty"},
		{"-role web", "token", "needs -workers"},
		{"-digest sometimes", "", "-digest"},
		{"-listen :7001", "", "both -listen and -peers"},
		{"-listen :7001 -peers :7001", "", "SHOP_CLUSTER_SECRET is empty"},
	} {
		env := map[string]string{"SHOP_TOKEN": c.token}
		_, err := parseConfig(strings.Fields(c.args), func(name string) string { return env[name] }, io.Discard)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.args, err)
		}
	}
}

func TestMadeUpCustomersStayOutOfRealShops(t *testing.T) {
	for args, want := range map[string]int{
		"": 200, "-mail http://mail.invalid/": 0, "-postgres dbname=shop": 0, "-db shop.db": 0, "-role web -workers http://workers.invalid/": 0,
		"-db shop.db -customers 200": 200, "-customers 0": 0,
	} {
		if c, err := parseConfig(strings.Fields(args), func(string) string { return "secret" }, io.Discard); err != nil || c.customers != want {
			t.Errorf("%q: %d customers, %v", args, c.customers, err)
		}
	}
}

func TestOnlyTheDemoLogsToAFile(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	for _, c := range []struct {
		config config
		want   bool
	}{{config{role: roleAll, customers: 1}, true}, {config{role: roleAll}, false}, {config{role: roleWeb, customers: 1}, false}} {
		c.config.dir = t.TempDir()
		if err := setUp(c.config); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(c.config.dir, "shop.log")); (err == nil) != c.want {
			t.Errorf("role %s with %d customers: %v", c.config.role, c.config.customers, err)
		}
	}
}

func TestWorkerDoesNotStartEmptyBesideAUsedDatabase(t *testing.T) {
	dir := t.TempDir()
	t.Run("first life", func(t *testing.T) {
		printed := startProcess(t, "token", "Shop", "-dir", dir, "-customers", "1")
		awaitPage(t, printed["Dashboard"]+"api/v1/executions?status=succeeded&job="+jobSignup, "token", `"job":"signup"`)
	})
	for _, lost := range []string{"local", "backups"} {
		if err := os.RemoveAll(filepath.Join(dir, lost)); err != nil {
			t.Fatal(err)
		}
	}
	c, _ := parseConfig([]string{"-dir", dir, "-http", "127.0.0.1:0"}, func(string) string { return "" }, io.Discard)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := run(ctx, c, io.Discard); !errors.Is(err, chronos.ErrNotFound) {
		t.Errorf("the start without a backup: %v", err)
	}
}
