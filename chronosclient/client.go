package chronosclient

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"unicode"
)

// Config has the options of a Client.
type Config struct {
	// URL is where chronoshttp is mounted, such as "https://workers/chronos". Any node can answer. Required.
	URL string
	// HTTPClient sends the requests. Use its Transport for certificates, traces, and credentials that change. Redirects
	// are never followed. Default: a client like http.DefaultClient that keeps up to 64 idle connections.
	HTTPClient *http.Client
	// Token is sent as a bearer token, or as the password of User. Default: none.
	Token Secret
	// User is the name for basic authentication. Default: none.
	User string
	// NoRepeat makes each call return its first failure instead of trying again, which suits an interactive tool.
	// The client then adds no random key to an item without a Key. A large request still waits for its turn at a
	// busy node, for which the client may send it several times within a minute. The client also sends a write
	// again if a node has refused it as late, as happens to the first write of a client.
	NoRepeat bool
}

// Secret is a text that shows as "[secret]" when it is printed, logged or encoded.
type Secret string

const hidden = "[secret]"

// Format hides the secret from fmt, whatever the verb.
func (Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, hidden) }

// MarshalText hides the secret from encoders and from log/slog.
func (Secret) MarshalText() ([]byte, error) { return []byte(hidden), nil }

// Client calls a scheduler. It is safe for concurrent use.
type Client struct {
	base      string // up to apiPath
	conns     *connections
	clock     *clusterClock
	authorize func(http.Header) // hides the token, which fmt would print from an unexported string field
	repeats   bool
}

const (
	apiPath = "/api/v1"
	// idleConnections replaces the default of net/http, 2, with which a busy process would use up its ports.
	idleConnections = 64
)

// New returns a client. It makes no request, so the scheduler need not run yet.
func New(c Config) (*Client, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	var sender http.Client
	if c.HTTPClient != nil {
		sender = *c.HTTPClient
	} else if t, ok := http.DefaultTransport.(*http.Transport); ok {
		t = t.Clone()
		t.MaxIdleConnsPerHost = idleConnections
		sender.Transport = t
	}
	// A redirect would take credentials and payloads to another host, or turn a POST into a GET.
	sender.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	base := strings.TrimSuffix(strings.TrimRight(c.URL, "/"), apiPath) + apiPath
	return &Client{base: base, conns: &connections{http: &sender}, clock: &clusterClock{}, authorize: c.authorize, repeats: !c.NoRepeat}, nil
}

// check refuses options with which no request could succeed. Its errors quote no value, because a URL may have a password.
func (c Config) check() error {
	at, err := url.Parse(c.URL)
	isHTTP := err == nil && at.Host != "" && (at.Scheme == "http" || at.Scheme == "https")
	switch {
	case !isHTTP || strings.ContainsAny(c.URL, "?#"):
		return invalid("Config.URL", "has to be like https://workers/chronos, without a query")
	case at.User != nil:
		return invalid("Config.URL", "has credentials; put them into Config.User and Config.Token")
	case c.User == "" && strings.ContainsFunc(string(c.Token), unicode.IsControl):
		return invalid("Config.Token", "has a control character; remove the line break at its end")
	}
	return nil
}

// authorize adds the credentials to the headers of a request.
func (c Config) authorize(h http.Header) {
	switch {
	case c.User != "":
		h.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(c.User+":"+string(c.Token))))
	case c.Token != "":
		h.Set("Authorization", "Bearer "+string(c.Token))
	}
}
