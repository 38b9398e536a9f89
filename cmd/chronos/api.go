package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos/chronosclient"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/base/sleep"
)

// api calls the HTTP API of a scheduler.
type api struct {
	client         *http.Client
	shared         *chronosclient.Client // makes the calls that chronosclient offers; nil for a copy of a directory
	base           string                // up to /api/v1
	user           string                // for basic authentication; "" for a bearer token
	token          string
	tokenSource    string // where the token comes from
	programStopped bool   // it is the API of a copy of a directory: no program is running there
	note           string // for a change of many runs
	close          func()
}

// requestsMax is how many requests a command has under way at once.
const requestsMax = 64

// newTransport returns a transport that keeps requestsMax idle connections. With the default of 2, a million requests
// would use up the ports.
func newTransport() http.RoundTripper {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConnsPerHost = requestsMax
	return t
}

// apiError is a problem that the API reports.
type apiError apijson.Problem

func (e *apiError) Error() string {
	if e.Code == "raises-level" {
		return levelRefusal
	}
	text := strings.TrimPrefix(e.Detail, "chronos: ")
	if text == "" {
		text = e.Title
	}
	return text
}

func isNotFound(err error) bool {
	var refused *apiError
	return errors.As(err, &refused) && refused.Status == http.StatusNotFound
}

// connect returns an API to read from: that of a copy of --dir, or else that of the server. Close
// it after use.
func (c *command) connect(ctx context.Context) (*api, error) {
	if c.dir != "" {
		return c.openCopy(ctx)
	}
	return c.connectToServer()
}

// connectToServer returns the API of the running program that --server or CHRONOS_SERVER names.
func (c *command) connectToServer() (*api, error) {
	if c.dir != "" {
		return nil, usageError("this needs a running program: --dir only reads. Start the program, and give its --server")
	}
	server := c.server
	if server == "" {
		server = c.env("CHRONOS_SERVER")
	}
	if server == "" {
		return nil, usageError("where is the scheduler? Give --server URL, or --dir DIRECTORY if its program is not running")
	}
	at, err := url.Parse(server)
	if err != nil || at.Host == "" || (at.Scheme != "http" && at.Scheme != "https") {
		return nil, usageError("the server has to be a URL, such as http://127.0.0.1:8080/chronos/")
	}
	if _, has := at.User.Password(); has {
		return nil, usageError("the URL of the server has a password, which other users can see; put it into CHRONOS_TOKEN or --token-file")
	}
	token, err := c.token()
	if err != nil {
		return nil, err
	}
	out := &api{user: at.User.Username(), token: token, tokenSource: "CHRONOS_TOKEN", close: func() {}}
	if c.tokenFile != "" {
		out.tokenSource = "--token-file"
	}
	at.User = nil
	at.RawQuery = ""
	at.Fragment = ""
	out.base = strings.TrimSuffix(strings.TrimSuffix(at.String(), "/"), "/api/v1") + "/api/v1"
	out.client = &http.Client{Transport: byHand{cmp.Or(c.transport, http.DefaultTransport)}, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
		return movedError(r.URL.Redacted())
	}}
	if !c.raiseLevel {
		out.client.Transport = keepLevel{out.client.Transport}
	}
	// A person wants to see a failure at once, and may need this command because the scheduler is unavailable.
	out.shared, err = chronosclient.New(chronosclient.Config{
		URL: out.base, HTTPClient: out.client, User: out.user, Token: chronosclient.Secret(token), NoRepeat: true,
	})
	return out, err
}

// movedError leaves out the query of the new address, which may repeat the text of a search in payloads.
func movedError(to string) error {
	address, _, _ := strings.Cut(to, "?")
	return fmt.Errorf("the server is at another address: %s", address)
}

func unreachableError(err error) error { return fmt.Errorf("cannot reach the server: %w", err) }

func foreignAnswerError(status string) error {
	return fmt.Errorf("the server answered %q; is --server the address of the dashboard?", status)
}

// fromShared converts an error of chronosclient to the error that send returns for the same failure.
func (a *api) fromShared(err error) error {
	var failed *url.Error
	var refused *chronosclient.ResponseError
	switch {
	case errors.As(err, &failed):
		return unreachableError(failed.Err)
	case !errors.As(err, &refused):
		return err
	case refused.Location != "":
		return unreachableError(movedError(refused.Location))
	case refused.Status == http.StatusUnauthorized:
		return &apiError{Status: refused.Status, Detail: a.credentialsError(refused.Challenge).Error()}
	case refused.Code == "":
		return foreignAnswerError(fmt.Sprint(refused.Status, " ", http.StatusText(refused.Status)))
	}
	return &apiError{Status: refused.Status, Code: refused.Code, Detail: refused.Detail}
}

// token returns the token for the server, "" if there is none. It never comes from the command line,
// which other users can see.
func (c *command) token() (string, error) {
	if c.tokenFile == "" {
		return c.env("CHRONOS_TOKEN"), nil
	}
	b, err := os.ReadFile(c.tokenFile)
	if err != nil {
		return "", fmt.Errorf("cannot read the token: %w", err)
	}
	return strings.TrimSpace(string(b)), nil
}

// send makes a request, and returns the answer if that is not an error.
func (a *api) send(ctx context.Context, method, path string, body any, header http.Header) (*http.Response, error) {
	var content io.Reader
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		content = bytes.NewReader(b)
	}
	r, err := http.NewRequestWithContext(ctx, method, a.base+path, content)
	if err != nil {
		return nil, err
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	maps.Copy(r.Header, header)
	switch {
	case a.user != "":
		r.SetBasicAuth(a.user, a.token)
	case a.token != "":
		r.Header.Set("Authorization", "Bearer "+a.token)
	}
	resp, err := a.client.Do(r)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return nil, unreachableError(failed.Err)
	}
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < 300 {
		return resp, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusUnauthorized {
		return nil, &apiError{Status: resp.StatusCode, Detail: a.credentialsError(resp.Header.Get("WWW-Authenticate")).Error()}
	}
	return nil, problemOf(resp)
}

// credentialsError explains a 401 answer: which credentials are missing or wrong. challenge is the
// header WWW-Authenticate.
func (a *api) credentialsError(challenge string) error {
	scheme, _, _ := strings.Cut(challenge, " ")
	basic := strings.EqualFold(scheme, "Basic")
	switch {
	case basic && a.user == "":
		return errors.New("the server wants a user and a password: name the user in the URL, as in http://USER@host/chronos/, and set CHRONOS_TOKEN or --token-file to the password")
	case a.token == "":
		return errors.New("the server wants to know who you are: set CHRONOS_TOKEN or --token-file")
	case a.user != "":
		return fmt.Errorf("the server refuses the user %s with the password in %s", a.user, a.tokenSource)
	}
	return fmt.Errorf("the server refuses the token in %s", a.tokenSource)
}

// problemOf converts a failed HTTP response to an *apiError. If the body is not an error of the
// Chronos API, it probably comes from a proxy or a wrong server, so the error asks about --server.
func problemOf(resp *http.Response) error {
	b, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // a partial body fails to parse below
	var p apiError
	if json.Unmarshal(b, &p) != nil || p.Code == "" {
		return foreignAnswerError(resp.Status)
	}
	return &p
}

// turnPatience is how long a command repeats a request for whose body the server has no room.
const turnPatience = time.Minute

// sendInTurn is send, but repeats a request while the server has no room for its body.
func (a *api) sendInTurn(ctx context.Context, method, path string, body any) (*http.Response, error) {
	lastTurn := time.Now().Add(turnPatience)
	for {
		resp, err := a.send(ctx, method, path, body, nil)
		var refused *apiError
		if !errors.As(err, &refused) || refused.Code != "too-many-streams" || time.Now().After(lastTurn) {
			return resp, err
		}
		if err := sleep.For(ctx, time.Second); err != nil { // the server's Retry-After
			return nil, err
		}
	}
}

// inOnePass decodes as encoding/json does, but without a first pass that only checks the syntax.
var inOnePass = jsonv2.JoinOptions(json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))

// call makes a request, and decodes its answer into out.
func (a *api) call(ctx context.Context, method, path string, body, out any) error {
	resp, err := a.sendInTurn(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if out == nil {
		return nil
	}
	if err := jsonv2.UnmarshalRead(resp.Body, out, inOnePass); err != nil {
		return fmt.Errorf("the server's answer is not that of a scheduler: %w", err)
	}
	return nil
}

func (a *api) get(ctx context.Context, path string, out any) error {
	return a.call(ctx, http.MethodGet, path, nil, out)
}

const pageMax = 1_000 // items that the API gives at once

// list iterates over the items of a list of the API, and fetches them page by page. It stops after
// limit items, unless limit is 0, and then sets *truncated if the server has more.
func (a *api) list(ctx context.Context, path string, query url.Values, limit int, truncated *bool) iter.Seq2[json.RawMessage, error] {
	return a.listWithGaps(ctx, path, query, limit, truncated, new(listGaps))
}

// listGaps says what a list lacks, because the user may not read it, or retention may have removed it.
type listGaps struct {
	PayloadsHidden bool `json:"payloads_hidden"`
	JobsHidden     bool `json:"jobs_hidden"`

	// These are of the last page.
	PauseInAllJobs *apijson.PausedGroup `json:"pause_in_all_jobs"`
	PrunedUpTo     time.Time            `json:"pruned_up_to"`
	PrunedUnknown  bool                 `json:"pruned_unknown"`
}

// listWithGaps is list, and notes in *gaps what any of the pages lacks.
func (a *api) listWithGaps(ctx context.Context, path string, query url.Values, limit int, truncated *bool, gaps *listGaps) iter.Seq2[json.RawMessage, error] {
	return func(yield func(json.RawMessage, error) bool) {
		query := maps.Clone(query) // keeps limit and cursor out of the caller's query
		for yielded := 0; ; {
			size := pageMax
			if limit > 0 {
				size = min(size, limit-yielded)
			}
			query.Set("limit", strconv.Itoa(size))
			var page struct {
				Items []json.RawMessage `json:"items"`
				Next  string            `json:"next_cursor"`
				listGaps
			}
			if err := a.get(ctx, path+"?"+query.Encode(), &page); err != nil {
				yield(nil, err)
				return
			}
			gaps.PayloadsHidden = gaps.PayloadsHidden || page.PayloadsHidden
			gaps.JobsHidden = gaps.JobsHidden || page.JobsHidden
			gaps.PauseInAllJobs, gaps.PrunedUpTo, gaps.PrunedUnknown = page.PauseInAllJobs, page.PrunedUpTo, page.PrunedUnknown
			for _, item := range page.Items {
				yielded++
				if !yield(item, nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			if limit > 0 && yielded >= limit {
				*truncated = true
				return
			}
			query.Set("cursor", page.Next)
		}
	}
}

// jobPath returns the path of a job, or of what is done with it.
func jobPath(id, action string) string { return "/jobs/" + escaped(id) + action }

// escaped writes an ID for a path. Its slashes stay, unless a server would clean the path, and so turn
// a/../b into the job b. For those, the API takes tildes.
func escaped(id string) string {
	if inPath := "/" + id; path.Clean(inPath) != inPath {
		id = strings.ReplaceAll(id, "/", "~")
	}
	return (&url.URL{Path: id}).EscapedPath()
}
