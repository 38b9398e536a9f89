package chronosclient_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/chronos-go/chronos/chronosclient"
)

type Order struct{ ID string }

// workers stands in for a program that serves chronoshttp, which this module does not import.
func workers() *httptest.Server {
	const job = `{"id": "report/ann", "version": 1, "definition": {"handler": "report"}, "state": {"next_due": "2027-01-04T08:00:00Z"}}`
	mux := http.NewServeMux()
	answer := func(pattern string, status int, body string) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		})
	}
	answer("POST /api/v1/jobs/mail:trigger", 202, `{"id": "mail:1", "status": "pending"}`)
	answer("POST /api/v1/jobs/mail:trigger-all", 202, `{"executions": [{"id": "mail:1"}, {"id": "mail:2"}]}`)
	answer("GET /api/v1/executions/mail:1", 200, `{"id": "mail:1", "status": "succeeded", "output": "sent"}`)
	answer("GET /api/v1/executions", 200, `{"items": [{"id": "mail:1", "error": "no such mailbox", "due": "2027-01-01T00:00:00Z"}]}`)
	answer("GET /api/v1/executions/mail:1:payload", 200, `{"payload": "{\"ID\":\"17\"}"}`)
	answer("POST /api/v1/executions:cancel", 200, `{"count": 1}`)
	answer("POST /api/v1/jobs/orders:signal", 204, "")
	answer("POST /api/v1/executions/orders:1:signal", 204, "")
	answer("POST /api/v1/groups:erase", 200, `{"count": 3}`)
	answer("POST /api/v1/jobs/report/4711:erase", 204, "")
	answer("/api/v1/jobs/report/ann", 200, job)
	answer("DELETE /api/v1/jobs/report/ann", 204, "")
	answer("/api/v1/jobs/digest:schedule", 200, scheduleOfAnn)
	answer("GET /api/v1/jobs/digest:schedules", 200, `{"items": [`+scheduleOfAnn+`]}`)
	answer("POST /api/v1/jobs/digest:schedule-all", 200, `{"changed": 1}`)
	answer("POST /api/v1/jobs/digest:unschedule", 204, "")
	answer("POST /api/v1/jobs/digest:end-group", 204, "")
	return httptest.NewServer(mux)
}

func connect() (_ *chronosclient.Client, stop func()) {
	server := workers()
	c, err := chronosclient.New(chronosclient.Config{URL: server.URL})
	if err != nil {
		panic(err)
	}
	return c, server.Close
}

func confirm(ctx context.Context, url string, order Order) error {
	c, err := chronosclient.New(chronosclient.Config{URL: url, Token: chronosclient.Secret(os.Getenv("CHRONOS_TOKEN"))})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second) // calls are repeated until then
	defer cancel()

	mail := chronosclient.For[Order](c, "mail") // the workers have chronos.Define(s, chronos.Job{ID: "mail"}, send)
	x, err := mail.Trigger(ctx, order, chronosclient.TriggerRequest{Group: "order/" + order.ID})
	if err != nil {
		return err
	}
	x, err = c.Wait(ctx, x.ID) // its error is nil even if the item has failed: check x.Status
	fmt.Printf("%s: %s\n", x.Status, x.Output)
	return err
}

func Example() {
	server := workers()
	defer server.Close()
	fmt.Println(confirm(context.Background(), server.URL, Order{ID: "17"}))
	// Output:
	// succeeded: sent
	// <nil>
}

func ExampleNew() {
	_, err := chronosclient.New(chronosclient.Config{URL: "https://web:s3cret@workers/chronos"})
	fmt.Println(err)
	_, err = chronosclient.New(chronosclient.Config{URL: "https://workers/chronos", User: "web", Token: "s3cret"})
	fmt.Println(err)
	// Output:
	// chronosclient: invalid Config.URL: has credentials; put them into Config.User and Config.Token
	// <nil>
}

func tryAgainLater(Order) {}

func confirmAll(ctx context.Context, mail *chronosclient.TypedJob[Order], orders []Order) error {
	stored, err := mail.TriggerAll(ctx, orders, func(o Order) chronosclient.TriggerRequest {
		return chronosclient.TriggerRequest{Group: "order/" + o.ID}
	})
	if err != nil {
		return err // orders[len(stored):] are left
	}
	canceled, err := mail.Cancel(ctx, "order/16") // or c.CancelGroup(ctx, "mail", "order/16")
	fmt.Println(len(stored), "stored,", canceled, "canceled")
	return err
}

func ExampleFor() {
	c, stop := connect()
	defer stop()
	ctx, order := context.Background(), Order{ID: "17"}

	mail := chronosclient.For[Order](c, "mail")
	err := confirmAll(ctx, mail, []Order{{"15"}, {"16"}})
	fmt.Println(err)

	_, err = mail.Trigger(ctx, order, chronosclient.TriggerRequest{Key: "confirm-" + order.ID})
	if errors.Is(err, chronosclient.ErrUncertain) {
		tryAgainLater(order) // with the same key, that is safe
	}
	// Output:
	// 2 stored, 1 canceled
	// <nil>
}

func ExampleTypedJob_Enqueue() {
	c, stop := connect()
	defer stop()
	ctx, order := context.Background(), Order{ID: "17"}

	mail := chronosclient.For[Order](c, "mail") // the workers have chronos.Queue(s, "mail", send)
	err := mail.Enqueue(ctx, order)
	fmt.Println(err)
	// Output: <nil>
}

func ExampleClient_Trigger() {
	c, stop := connect()
	defer stop()
	x, err := c.Trigger(context.Background(), "mail", chronosclient.TriggerRequest{
		Payload: []byte("order/17"), Group: "order/17", At: time.Now().Add(24 * time.Hour), Replace: true,
	})
	fmt.Println(x.Status, err)
	// Output: pending <nil>
}

func ExampleClient_TriggerAll() {
	c, stop := connect()
	defer stop()
	requests := []chronosclient.TriggerRequest{{Payload: []byte("order/15")}, {Payload: []byte("order/16")}}
	stored, err := c.TriggerAll(context.Background(), "mail", requests)
	fmt.Println(len(requests[len(stored):]), "are left:", err)
	// Output: 0 are left: <nil>
}

func ExampleClient_Wait() {
	c, stop := connect()
	defer stop()
	x, err := c.Wait(context.Background(), "mail:1")
	fmt.Println(x.Status == chronosclient.StatusSucceeded, string(x.Output), err)
	// Output: true sent <nil>
}

func ExampleClient_Execution() {
	c, stop := connect()
	defer stop()
	x, err := c.Execution(context.Background(), "mail:1")
	fmt.Println(x.Final(), err)
	// Output: true <nil>
}

func ExampleClient_CancelGroup() {
	c, stop := connect()
	defer stop()
	fmt.Println(c.CancelGroup(context.Background(), "mail", "order/17"))
	// Output: 1 <nil>
}

func ExampleClient_Put() {
	c, stop := connect()
	defer stop()
	ctx, customer := context.Background(), "ann"

	job, err := c.Put(ctx, chronosclient.Job{
		ID: "report/" + customer, Handler: "report", Payload: []byte(customer),
		Schedule: "CRON_TZ=Europe/Berlin 0 9 * * MON",
	})
	fmt.Println(job.State.NextDue, err)
	// Output: 2027-01-04 08:00:00 +0000 UTC <nil>
}

func ExampleClient_Get() {
	c, stop := connect()
	defer stop()
	job, err := c.Get(context.Background(), "report/ann")
	if err == nil {
		job.Schedule = "0 7 * * FRI"
		_, err = c.Put(context.Background(), job) // ErrConflict if somebody has changed it meanwhile
	}
	fmt.Println(err)
	// Output: <nil>
}

func ExampleClient_Delete() {
	c, stop := connect()
	defer stop()
	fmt.Println(c.Delete(context.Background(), "report/ann", chronosclient.DeleteOptions{DropTriggers: true}))
	// Output: <nil>
}

func forget(ctx context.Context, c *chronosclient.Client) error {
	if _, err := c.Erase(ctx, "customer/4711"); err != nil {
		return err
	}
	err := c.Delete(ctx, "report/4711", chronosclient.DeleteOptions{Erase: true})
	if err != nil && !errors.Is(err, chronosclient.ErrNotFound) {
		return err
	}
	return nil
}

func ExampleClient_Erase() {
	c, stop := connect()
	defer stop()
	fmt.Println(c.Erase(context.Background(), "customer/4711"))
	// Output: 3 <nil>
}

func Example_eraseCustomer() {
	c, stop := connect()
	defer stop()
	fmt.Println(forget(context.Background(), c))
	// Output: <nil>
}

func printFailures(ctx context.Context, c *chronosclient.Client) error {
	failed := chronosclient.Query{Job: "mail", Status: []chronosclient.Status{chronosclient.StatusFailed}, Limit: 50}
	for x, err := range c.Executions(ctx, failed) {
		if err != nil {
			return err
		}
		fmt.Println(x.ID, x.Error)
	}
	return nil
}

func ExampleClient_Executions() {
	c, stop := connect()
	defer stop()
	if err := printFailures(context.Background(), c); err != nil {
		panic(err)
	}
	// Output: mail:1 no such mailbox
}

func ExampleClient_Payload() {
	c, stop := connect()
	defer stop()
	payload, err := c.Payload(context.Background(), "mail:1")
	fmt.Println(string(payload), err)
	// Output: {"ID":"17"} <nil>
}
