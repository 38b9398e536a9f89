package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// TestMain also fails if Chronos has warned of a mistake of the shop in any test.
func TestMain(m *testing.M) {
	var noticed mistakes
	slog.SetDefault(noticed.logger())
	code := m.Run()
	if lines := noticed.all(); len(lines) > 0 {
		fmt.Print("FAIL: Chronos warns of mistakes:\n", strings.Join(lines, ""))
		code = 1
	}
	os.Exit(code)
}

const day = 24 * time.Hour

// testShop is the shop with its real routes, jobs and database, in virtual time. It begins on 1 January 2000, at 00:00 UTC.
type testShop struct {
	*testing.T
	*shop
	kit    *chronostest.Kit
	mux    *http.ServeMux
	server *mailServer
}

func inShop(t *testing.T, test func(s *testShop)) {
	synctest.Test(t, func(t *testing.T) { test(newTestShop(t, nil)) })
}

func newTestShop(t *testing.T, adjust func(string, *chronos.Options)) *testShop {
	db, err := openDatabase(t.Context(), filepath.Join(t.TempDir(), "shop.db"), "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	s := &testShop{T: t, mux: http.NewServeMux(), server: &mailServer{}}
	// A relay each second would make a week slow, so each request is followed by one.
	s.shop = &shop{db: db, mail: newMailer("http://mail.invalid/", "", s.server), day: day, digestAt: "0 9 * * *", relayEvery: day}
	s.route(s.mux)
	s.start(adjust)
	return s
}

func (s *testShop) start(adjust func(string, *chronos.Options)) {
	s.kit = chronostest.New(s.T, chronostest.Options{Define: s.defineJobs, Adjust: func(node string, o *chronos.Options) {
		o.Logger = slog.Default()
		if adjust != nil {
			adjust(node, o)
		}
	}})
}

// serve makes a request, and does not run the relay.
func (s *testShop) serve(request, body string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(request, " ")
	w := httptest.NewRecorder()
	s.mux.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	return w
}

// do makes a request that must succeed, and lets the work begin that it has enqueued.
func (s *testShop) do(request, body string) {
	s.Helper()
	if w := s.serve(request, body); w.Code >= 300 {
		s.Fatalf("%s: %d %s", request, w.Code, w.Body)
	}
	s.runRelay()
}

func (s *testShop) runRelay() {
	s.Helper()
	if x := s.kit.RunNow("outbox", nil); x.Status != chronos.StatusSucceeded {
		s.Fatalf("the relay: %s %s", x.Status, x.Error)
	}
	s.kit.Advance(100 * time.Millisecond)
}

func (s *testShop) signUp(tenant, name, zone string) {
	s.Helper()
	s.do("POST /customers", fmt.Sprintf(`{"tenant": %q, "email": "%s@example.com", "zone": %q}`, tenant, name, zone))
}

// order places an order, and pays it at once.
func (s *testShop) order(customer int, product string) {
	s.Helper()
	s.pay(s.place(customer, product))
}

// redrive runs all that has failed again.
func (s *testShop) redrive() {
	s.Helper()
	if _, err := s.scheduler.RedriveAll(s.Context(), chronos.Query{Stage: chronos.StageFailed}); err != nil {
		s.Fatal(err)
	}
	s.kit.Advance(time.Second)
}

// addCustomers puts customers of acme into the database, past the shop.
func (s *testShop) addCustomers(name string, n int) {
	s.Helper()
	for range n {
		if _, err := s.db.Exec(`INSERT INTO customers (tenant, email, zone) VALUES ('acme', $1, 'UTC')`, name+"@example.com"); err != nil {
			s.Fatal(err)
		}
	}
}

// wantMails compares the mails whose keys begin with a prefix, in the order in which they were sent.
func (s *testShop) wantMails(prefix string, want ...string) {
	s.Helper()
	if got := s.server.sent(prefix); !slices.Equal(got, want) {
		s.Errorf("mails %q:\n got %q\nwant %q", prefix, got, want)
	}
}

func (s *testShop) wantNumbers(query string, want ...int64) {
	s.Helper()
	if got, err := column[int64](s.Context(), s.db, query); err != nil || !slices.Equal(got, want) {
		s.Errorf("%s: got %v, %v; want %v", query, got, err, want)
	}
}

func (s *testShop) wantNoSchedule(group string) {
	s.Helper()
	if _, err := s.digest.ScheduleOf(s.Context(), group); !errors.Is(err, chronos.ErrNotFound) {
		s.Errorf("the schedule of %s: got %v, want ErrNotFound", group, err)
	}
}

// mailServer sends a mail once for each key.
type mailServer struct {
	mu      sync.Mutex
	status  int    // of each answer, if it is set
	only    string // if it is set, other addresses get no such answer
	unsure  bool   // it sends each mail, and fails the first call for it all the same
	latency time.Duration
	keys    []string
	mails   []string
}

func (m *mailServer) answer(status int, latency time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.status, m.latency = status, latency
}

func (m *mailServer) RoundTrip(r *http.Request) (*http.Response, error) {
	var mail message
	if err := json.NewDecoder(r.Body).Decode(&mail); err != nil {
		return nil, err
	}
	m.mu.Lock()
	status, latency := m.status, m.latency
	if !strings.HasPrefix(mail.To, m.only) {
		status = 0
	}
	if key := r.Header.Get("Idempotency-Key"); status == 0 && !slices.Contains(m.keys, key) {
		name, _, _ := strings.Cut(mail.To, "@")
		m.keys = append(m.keys, key)
		m.mails = append(m.mails, fmt.Sprintf("%s %s: %s", time.Now().UTC().Format("Jan 2 15:04"), name, mail.Subject))
		if m.unsure {
			status = http.StatusBadGateway
		}
	}
	m.mu.Unlock()
	time.Sleep(latency)
	return &http.Response{StatusCode: max(status, http.StatusOK), Body: http.NoBody}, nil
}

func (m *mailServer) sent(prefix string) (mails []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, key := range m.keys {
		if strings.HasPrefix(key, prefix) {
			mails = append(mails, m.mails[i])
		}
	}
	return mails
}

func TestWelcomeOutlastsAnOutage(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.server.answer(http.StatusServiceUnavailable, 0)
		s.signUp("acme", "ada", "UTC")
		s.kit.Advance(30 * time.Minute)
		s.wantMails("welcome")
		s.server.answer(0, 0)
		s.kit.Advance(10 * time.Minute)
		if got := s.server.sent("welcome"); len(got) != 1 {
			s.Errorf("after the outage: %q", got)
		}
		s.kit.AssertNoFailures()
	})
}

func TestEachMailIsSentOnce(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.server.unsure = true
		s.do("PUT /tenants/acme/products/lamp", `{"stock": 1}`)
		s.signUp("acme", "ada", "UTC")
		s.kit.Advance(day + time.Hour)
		s.order(1, "lamp")
		s.do("POST /tenants/acme/announcements", `{"text": "Sale"}`)
		s.kit.Advance(time.Hour)
		s.wantMails("", "Jan 1 00:00 ada: Welcome", "Jan 1 09:00 ada: Your digest", "Jan 2 00:00 ada: Three tips",
			"Jan 2 01:00 ada: Order 1 has shipped", "Jan 2 01:00 ada: News")
	})
}

func TestWhichAnswersAreRetried(t *testing.T) {
	for status, want := range map[int]chronos.Status{
		400: chronos.StatusFailed, 499: chronos.StatusFailed,
		302: chronos.StatusPending, 401: chronos.StatusPending, 409: chronos.StatusPending,
		408: chronos.StatusPending, 429: chronos.StatusPending, 500: chronos.StatusPending,
	} {
		inShop(t, func(s *testShop) {
			s.server.answer(status, 0)
			s.signUp("acme", "ada", "UTC")
			s.kit.Advance(time.Minute)
			if x := s.kit.Executions(jobSignup)[0]; x.Status != want {
				s.Errorf("after status %d, the item is %s", status, x.Status)
			}
		})
	}
}

func TestDripStopsWhenTheCustomerActs(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.do("PUT /tenants/acme/products/lamp", `{"stock": 1}`)
		for _, name := range []string{"idle", "active", "buyer", "unrelayed"} {
			s.signUp("acme", name, "UTC")
			s.kit.Advance(time.Minute)
		}
		s.do("POST /customers/2/activate", "")
		if x := s.kit.Executions(jobDrip)[1]; x.Status != chronos.StatusCanceled {
			s.Errorf("the drip of the active customer is %s", x.Status)
		}
		s.kit.AdvanceTo(time.Date(2000, 1, 2, 0, 2, 30, 0, time.UTC))
		s.order(3, "lamp")
		s.serve("POST /customers/4/activate", "") // just before the first mail
		s.kit.Advance(10 * day)
		s.wantMails("drip",
			"Jan 2 00:00 idle: Three tips", "Jan 2 00:02 buyer: Three tips",
			"Jan 4 00:00 idle: What others buy", "Jan 8 00:00 idle: Ten percent off")
	})
}

func TestDigestComesAtNineInEachZone(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.signUp("acme", "berlin", "Europe/Berlin")
		s.signUp("acme", "kolkata", "Asia/Kolkata")
		s.kit.Advance(2 * day)
		s.wantMails("digest",
			"Jan 1 03:30 kolkata: Your digest", "Jan 1 08:00 berlin: Your digest",
			"Jan 2 03:30 kolkata: Your digest", "Jan 2 08:00 berlin: Your digest")
	})
}

func TestDigestEndsWhenTheCustomerUnsubscribes(t *testing.T) {
	inShop(t, func(s *testShop) {
		for _, name := range []string{"stays", "leaves", "unrelayed"} {
			s.signUp("acme", name, "UTC")
		}
		wantSchedules := func(want int) {
			if job, err := s.scheduler.Get(s.Context(), "digest"); err != nil || job.State.Schedules != want {
				s.Errorf("%d schedules, %v; want %d", job.State.Schedules, err, want)
			}
		}
		s.do("DELETE /customers/2/digest", "")
		wantSchedules(2)
		if _, err := s.db.ExecContext(s.Context(), `INSERT INTO unsubscribed (customer) VALUES (3)`); err != nil {
			s.Fatal(err)
		}
		s.kit.Advance(day)
		wantSchedules(1)
		s.wantMails("digest", "Jan 1 09:00 stays: Your digest")
	})
}

func TestPoisonedOrderHoldsOnlyItsCustomer(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.do("PUT /tenants/acme/products/piano", `{"stock": 0}`)
		s.do("PUT /tenants/acme/products/lamp", `{"stock": 2}`)
		s.signUp("acme", "ada", "UTC")
		s.signUp("acme", "bob", "UTC")
		s.order(1, "piano")
		s.order(1, "lamp")
		s.order(2, "lamp")
		s.kit.Advance(time.Hour)
		s.wantNumbers(`SELECT order_id FROM shipments ORDER BY id`, 3)

		s.do("PUT /tenants/acme/products/piano", `{"stock": 1}`)
		s.redrive()
		s.runRelay()
		s.wantNumbers(`SELECT order_id FROM shipments ORDER BY id`, 3, 1, 2)
		s.wantNumbers(`SELECT stock FROM products`, 0, 0)
		s.wantMails("order", "Jan 1 00:00 bob: Order 3 has shipped", "Jan 1 01:00 ada: Order 1 has shipped", "Jan 1 01:00 ada: Order 2 has shipped")
	})
}

func TestRefusedMailHoldsNoParcel(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.do("PUT /tenants/acme/products/lamp", `{"stock": 2}`)
		s.signUp("acme", "ada", "UTC")
		s.server.answer(http.StatusForbidden, 0)
		s.order(1, "lamp")
		s.server.answer(0, 0)
		s.order(1, "lamp")
		s.wantNumbers(`SELECT order_id FROM shipments ORDER BY id`, 1, 2)

		s.redrive()
		s.wantMails("order", "Jan 1 00:00 ada: Order 1 has shipped", "Jan 1 00:00 ada: Order 2 has shipped")
	})
}

func TestIndexWaitsUntilTheEditsStop(t *testing.T) {
	inShop(t, func(s *testShop) {
		wantFound := func(query, want string) {
			s.Helper()
			if got := strings.TrimSpace(s.serve("GET /search?"+query, "").Body.String()); got != want {
				s.Errorf("%s: got %s, want %s", query, got, want)
			}
		}
		for _, color := range []string{"red", "green", "Blue"} {
			s.do("PUT /tenants/acme/products/lamp", fmt.Sprintf(`{"description": "%s, with a shade"}`, color))
			s.kit.Advance(indexQuiet / 2)
		}
		wantFound("tenant=acme&q=lamp", `[]`)
		s.kit.Advance(indexQuiet)
		wantFound("tenant=acme&q=BLUE", `["lamp"]`)
		wantFound("tenant=birch&q=blue", `[]`)
		if n := len(s.kit.Executions(jobIndex)); n != 1 {
			s.Errorf("three edits made %d executions", n)
		}

		s.do("PUT /tenants/acme/products/lamp", `{"description": "white"}`)
		if _, err := s.scheduler.CancelGroup(s.Context(), jobIndex, "product/1"); err != nil { // the trigger gets lost
			s.Fatal(err)
		}
		s.kit.Advance(time.Hour)
		wantFound("tenant=acme&q=white", `["lamp"]`)
		wantFound("tenant=acme&q=blue", `[]`)
	})
}

func TestFloodDelaysNoOtherTenant(t *testing.T) {
	inShop(t, func(s *testShop) {
		const flood = pageSize + 50
		s.addCustomers("many", flood)
		s.signUp("birch", "ada", "UTC")
		s.server.answer(0, 20*time.Second)
		s.do("POST /tenants/acme/announcements", `{"text": "Sale"}`)
		s.do("POST /tenants/birch/announcements", `{"text": "Sale"}`)
		s.kit.Advance(time.Minute)
		s.wantMails("newsletter/2/", "Jan 1 00:00 ada: News")
		s.kit.Advance(3 * time.Hour)
		if n := len(s.server.sent("newsletter/1/")); n != flood {
			s.Errorf("%d of %d customers have the newsletter", n, flood)
		}
	})
}

func TestFailingAddressesDelayNoOther(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.addCustomers("full", 20)
		s.addCustomers("ada", 1)
		s.server.status, s.server.only = http.StatusServiceUnavailable, "full@"
		s.do("POST /tenants/acme/announcements", `{"text": "Sale"}`)
		s.kit.Advance(50 * time.Second) // the first retries come so fast that they can fill the slots
		s.wantMails("newsletter", "Jan 1 00:00 ada: News")
	})
}

func TestReadmeBooksTheDigestsOfOlderCustomers(t *testing.T) {
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	inShop(t, func(s *testShop) {
		s.addCustomers("ada", 2)
		if _, err := s.db.Exec(string(regexp.MustCompile(`INSERT INTO[^;]+`).Find(readme))); err != nil {
			s.Fatal(err)
		}
		s.runRelay()
		s.kit.AdvanceToDue("digest")
		s.kit.AdvanceToEnd("digest")
		s.wantMails("", "Jan 1 09:00 ada: Your digest", "Jan 1 09:00 ada: Your digest")
	})
}

func TestWalkGoesOnWhereItHasFailed(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.addCustomers("ada", 3)
		var visited []int64
		job := chronos.Job{ID: "walk", Retry: chronos.Retry{MaxAttempts: 2}}
		chronos.Define(s.scheduler, job, func(ctx context.Context, _ chronos.Execution, _ struct{}) error {
			nextPage := func(after int64) ([]int64, error) {
				return column[int64](ctx, s.db, `SELECT id FROM customers WHERE id > $1 ORDER BY id LIMIT 1`, after)
			}
			return walk(ctx, nextPage, func(ids []int64) error {
				visited = append(visited, ids...)
				if len(visited) == 2 {
					return errors.New("the database is down")
				}
				return nil
			})
		})
		s.kit.RunNow("walk", nil)
		if !slices.Equal(visited, []int64{1, 2, 2, 3}) {
			s.Errorf("visited %v", visited)
		}
	})
}

func TestErasureLeavesNothing(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.do("PUT /tenants/acme/products/lamp", `{"stock": 2}`)
		s.signUp("acme", "ada", "UTC")
		s.signUp("acme", "bob", "UTC")
		s.server.answer(http.StatusServiceUnavailable, 0)
		s.order(1, "lamp")
		s.do("POST /tenants/acme/announcements", `{"text": "Sale"}`)
		s.do("DELETE /customers/1", "")
		hasID := regexp.MustCompile(`(customer\W+|newsletter/1/)1\b`)
		for x, err := range s.scheduler.Executions(s.Context(), chronos.Query{}) {
			payload, _ := s.scheduler.Payload(s.Context(), x.ID) // an item that has succeeded has none
			if text := fmt.Sprintf("%+v %s", x, payload); err != nil || hasID.MatchString(text) {
				s.Errorf("left: %s, %v", text, err)
			}
		}
		s.server.answer(0, 0)
		s.kit.Advance(2 * day)

		for _, mail := range s.server.sent("")[2:] { // after the welcome mails
			if !strings.Contains(mail, " bob: ") {
				s.Errorf("after the erasure: %s", mail)
			}
		}
		if n, err := s.scheduler.CountExecutions(s.Context(), chronos.Query{Group: "customer/1"}); n != 0 || err != nil {
			s.Errorf("%d executions, %v", n, err)
		}
		s.wantNoSchedule("customer/1")
		s.wantNumbers(`SELECT id FROM customers`, 2)
		s.wantNumbers(`SELECT id FROM orders`)
		s.wantNumbers(`SELECT customer FROM newsletters`, 2)
		s.wantNumbers(`SELECT id FROM outbox WHERE item_group = 'customer/1'`)
		s.kit.AssertNoFailures()
	})
}

func TestBadRequestsEnqueueNothing(t *testing.T) {
	inShop(t, func(s *testShop) {
		s.serve("POST /customers", `{"tenant": "acme", "email": "ada@example.com", "zone": "UTC"}`)
		s.serve("PUT /tenants/birch/products/lamp", `{"stock": 1}`)
		for _, c := range []struct {
			request, body string
			want          int
		}{
			{"POST /customers", `{"tenant": "acme", "email": "ada@example.com", "zone": "Mars/Olympus"}`, 400},
			{"POST /customers", `{"tenant": "acme", "email": "ada@example.com", "zone": "Local"}`, 400},
			{"POST /customers", `{"tenant": "acme", "email": "ada@example.com", "zone": "localtime"}`, 400},
			{"POST /customers", `{"tenant": "acme", "email": "ada@example.com", "zone": "UTC 0"}`, 400},
			{"POST /customers", `{"tenant": "acme", "email": "ada@example.com"}`, 400},
			{"POST /customers", `{"tenant": "acme", "email": "ada", "zone": "UTC"}`, 400},
			{"POST /customers", `{"tenant": "", "email": "ada@example.com", "zone": "UTC"}`, 400},
			{"POST /customers/1/orders", `{"product": "lamp", "quantity": 0}`, 400},
			{"POST /customers/1/orders", `{"product": "lamp", "quantity": 1}`, 404}, // of another tenant
			{"POST /orders/1/paid", ``, 404},
			{"POST /customers/2/activate", ``, 404},
			{"DELETE /customers/2", ``, 404},
			{"DELETE /customers/ada", ``, 400},
			{"POST /tenants/acme/announcements", `{"text": "` + strings.Repeat("a", 64<<10) + `"}`, 400},
			{"POST /tenants/ACME/announcements", `{}`, 400},
			{"PUT /tenants/ACME/products/lamp", `{}`, 400},
		} {
			if w := s.serve(c.request, c.body); w.Code != c.want {
				s.Errorf("%s %.80s: %d, want %d", c.request, c.body, w.Code, c.want)
			}
		}
		s.wantNumbers(`SELECT count(*) FROM outbox`, 2) // signup and drip
	})
}
