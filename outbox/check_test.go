package outbox

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// The tests of the relay need drivers, so they are in the module examples/outbox.

// recordingTx keeps the arguments of its last statement.
type recordingTx struct {
	args []any
	err  error
}

func (tx *recordingTx) ExecContext(_ context.Context, _ string, args ...any) (sql.Result, error) {
	tx.args = args
	return nil, tx.err
}

func (*recordingTx) Commit() error { return nil }

func withoutDatabase(t *testing.T) *Outbox {
	t.Helper()
	table, err := newTable(nil, Options{Dialect: SQLite})
	if err != nil {
		t.Fatal(err)
	}
	return &Outbox{table: table}
}

// edgeValues has, for each field of a request, values on both sides of its limits.
var edgeValues = map[string][]any{
	"At": {
		time.Unix(-1, 0), time.Unix(0, 0), time.Date(2261, 12, 31, 23, 0, 0, 0, time.UTC), time.Date(2262, 1, 1, 0, 0, 0, 0, time.UTC),
		time.Date(2262, 1, 1, 0, 0, 0, 0, time.FixedZone("", 3600)),
	},
	"Key":         {strings.Repeat("k", 256), strings.Repeat("k", 257), "\xff", "a\x00", "a\n\tü"},
	"Group":       {"g", "g", strings.Repeat("g", 256), strings.Repeat("g", 257), "\xff", "\u0085"},
	"Note":        {strings.Repeat("n", 1024), strings.Repeat("n", 1025), "\r"},
	"Replace":     {true},
	"Unique":      {true},
	"MaxDelay":    {time.Duration(-1), time.Second, maxDuration, maxDuration + 1},
	"Timeout":     {time.Duration(-1), time.Duration(1), maxDuration, maxDuration + 1},
	"Payload":     {[]byte{}, make([]byte, 1_000_000), make([]byte, 1_000_001)},
	"MaxAttempts": {-1, 1, 10_000, 10_001},
	"Overlap": {
		chronos.OverlapSkip, chronos.OverlapBufferOne, chronos.OverlapBufferAll, chronos.OverlapCancelOther, chronos.OverlapTerminateOther,
		chronos.OverlapAllowAll, chronos.OverlapQueue, chronos.Overlap("wait"),
	},
}

// A field that TriggerRequest gets later has to be stored, or refused by name. So it needs edgeValues.
func TestChecksAgreeWithTheScheduler(t *testing.T) {
	box := withoutDatabase(t)
	random := testseed.Rand(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		jobs := []string{"", "a", "A-z_0.9/", "-a", "a b", "a:b", "ä", "a\n", strings.Repeat("a", 128), strings.Repeat("a", 129)}
		for i := range 3000 {
			var req chronos.TriggerRequest
			job := "missing"
			if i < len(jobs) {
				job = jobs[i]
			}
			for _, field := range reflect.VisibleFields(reflect.TypeOf(req)) {
				values := edgeValues[field.Name]
				if value := values[random.IntN(len(values))]; i >= len(jobs) && random.IntN(4) == 0 {
					reflect.ValueOf(&req).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(value))
				}
			}
			tx := &recordingTx{}
			ours := box.Trigger(r.Ctx, tx, job, req)
			_, theirs := r.Trigger(r.Ctx, job, req)
			if refused := errors.Is(theirs, chronos.ErrInvalid); errors.Is(ours, chronos.ErrInvalid) != refused || (tx.args == nil) != refused {
				t.Fatalf("the outbox answers %v, and the scheduler %v", ours, theirs)
			}
			if ours == nil {
				wantSameRequest(t, tx, req)
			}
		}
	})
}

// wantSameRequest checks that a relay reads back what a writer has written.
func wantSameRequest(t *testing.T, tx *recordingTx, want chronos.TriggerRequest) {
	t.Helper()
	written := body{request: tx.args[4].(string), writtenAt: tx.args[7].(int64)}
	if payload := tx.args[5].([]byte); len(payload) > 0 {
		written.payload = payload
	}
	r := row{token: tx.args[0].(string), group: tx.args[3].(string), body: &written}
	got, _, err := r.request(&chronos.Job{}, time.Now().Add(time.Hour))
	if want.Key == "" {
		want.Key = "outbox:" + r.token
	}
	if want.At.IsZero() {
		want.At = time.Unix(0, written.writtenAt)
	}
	got.At = got.At.UTC()
	want.At = want.At.UTC()
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("the row has %.300v, %v; want %.300v", got, err, want)
	}
}

// Relays of other releases must find the same line for a key.
func TestStoredFormOfASignal(t *testing.T) {
	tx := &recordingTx{}
	err := For[string](withoutDatabase(t), "orders").Signal(chronos.WithActor(t.Context(), "ada"), tx, "abc", "paid", 17)
	want := []any{3, "orders", "\x01ba7816bf8f01cfea414140de5dae2223", `{"key":"abc","name":"paid","actor":"ada"}`, []byte("17"), 2}
	if err != nil || !reflect.DeepEqual(tx.args[1:7], want) {
		t.Errorf("the row has %q, %v", tx.args, err)
	}
}

func TestMistakesFailTheCall(t *testing.T) {
	box := withoutDatabase(t)
	ctx := t.Context()
	tx := &recordingTx{}
	none := chronos.TriggerRequest{}
	type hidden struct{ _ string }
	for _, c := range []struct {
		field string
		err   error
	}{
		{"tx", box.Trigger(ctx, &sql.DB{}, "mail", none)},
		{"tx", box.Trigger(ctx, &sql.Conn{}, "mail", none)},
		{"tx", box.Trigger(ctx, nil, "mail", none)},
		{"tx", box.Trigger(ctx, (*sql.Tx)(nil), "mail", none)},
		{"TriggerRequest.Key", box.Trigger(ctx, tx, "mail", chronos.TriggerRequest{Key: chronos.TemporaryKeyPrefix + "1"})},
		{"TriggerRequest.Payload", For[string](box, "mail").Trigger(ctx, tx, strings.Repeat("a", 999_999), none)},
		{"TriggerRequest.Payload", For[string](box, "mail").Trigger(ctx, tx, "", chronos.TriggerRequest{Payload: []byte{}})},
		{"tx", For[string](box, "mail").Cancel(ctx, &sql.DB{}, "a")},
		{"job", For[string](box, "").Cancel(ctx, tx, "a")},
		{"group", For[string](box, "mail").Cancel(ctx, tx, "")},
		{"group", For[string](box, "mail").Cancel(ctx, tx, "a\x00")},
		{"tx", For[string](box, "mail").Signal(ctx, &sql.DB{}, "k", "paid", 1)},
		{"job", For[string](box, "").Signal(ctx, tx, "k", "paid", 1)},
		{"key", For[string](box, "mail").Signal(ctx, tx, "", "paid", 1)},
		{"key", For[string](box, "mail").Signal(ctx, tx, strings.Repeat("k", 257), "paid", 1)},
		{"name", For[string](box, "mail").Signal(ctx, tx, "k", "", 1)},
		{"name", For[string](box, "mail").Signal(ctx, tx, "k", strings.Repeat("n", 129), 1)},
		{"value", For[string](box, "mail").Signal(ctx, tx, "k", "paid", hidden{})},
		{"value", For[string](box, "mail").Signal(ctx, tx, "k", "paid", strings.Repeat("a", 256<<10-1))},
		{"actor", box.Trigger(chronos.WithActor(ctx, strings.Repeat("a", 257)), tx, "mail", none)},
		{"payload", For[hidden](box, "mail").Trigger(ctx, tx, hidden{}, none)},
		{"payload", For[map[string]any](box, "mail").Trigger(ctx, tx, map[string]any{"f": func() {}}, none)},
	} {
		rig.WantField(t, c.err, c.field)
	}
	if tx.args != nil {
		t.Errorf("a mistake was written: %.100v", tx.args)
	}
	if err := For[string](box, "mail").Trigger(ctx, tx, strings.Repeat("<", 999_998), none); err != nil {
		t.Errorf("the largest HTML is refused: %v", err)
	}
	rig.WantError(t, box.Trigger(ctx, &recordingTx{err: sql.ErrTxDone}, "mail", none), sql.ErrTxDone)

	_, err := New(ctx, nil, Options{Dialect: SQLite})
	rig.WantField(t, err, "db")
	_, err = New(ctx, &sql.DB{}, Options{})
	rig.WantField(t, err, "Options.Dialect")
	_, err = New(ctx, &sql.DB{}, Options{Dialect: SQLite, Poll: -1})
	rig.WantField(t, err, "Options.Poll")
	for _, table := range []string{"Outbox", "a b", `a"`, "a;", "1a", "a.b.c", ".a", "a\n", strings.Repeat("a", 51)} {
		_, err = Options{Dialect: MySQL, Table: table}.Schema()
		rig.WantField(t, err, "Options.Table")
	}
}

// FuzzRequest reads the column request, which an operator may have edited.
func FuzzRequest(f *testing.F) {
	f.Add(`{"at":"2027-01-02T03:04:05Z","key":"k","replace":true,"max_delay":5,"no_payload":true}`)
	f.Add(`{"later":1}`)
	f.Add(`{"key":"order/17","name":"paid","actor":"ada"}`)
	f.Fuzz(func(t *testing.T, text string) {
		r := row{token: "t", body: &body{request: text}}
		req, _, err := r.request(&chronos.Job{}, time.Unix(1, 0))
		if err != nil && !errors.Is(err, chronos.ErrInvalid) {
			t.Errorf("%v would hold up the other rows of its job", err)
		}
		if err == nil && req.Key == "" {
			t.Error("the item has no key")
		}
		if strings.ContainsFunc(storedError(err), func(r rune) bool { return r < ' ' || r > '~' }) {
			t.Errorf("%q cannot be stored", storedError(err))
		}
		s, err := r.signal(time.Unix(1, 0))
		if err != nil && !errors.Is(err, chronos.ErrInvalid) {
			t.Errorf("%v is no refusal", err)
		}
		if err == nil && (s.Key == "" || s.Name == "") {
			t.Errorf("the signal %+v would reach the scheduler", s)
		}
		if stored, _ := json.Marshal(storedRequest{Note: text, Name: text, Actor: text}); strings.Contains(string(stored), keyField) {
			t.Errorf("the search for a key would find %s", stored)
		}
	})
}
