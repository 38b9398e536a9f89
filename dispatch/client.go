package dispatch

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

// newTransport returns the transport of this package's own client. It checks addresses, uses no
// proxy, and limits connections, headers and waiting times.
func newTransport(blockPrivate bool) *http.Transport {
	return newTransportWith(&net.Dialer{
		Timeout:   10 * time.Second,
		KeepAlive: 30 * time.Second,
		Control:   Guard(blockPrivate),
	})
}

// newTransportWith returns the transport of newTransport, for connections that the dialer makes.
func newTransportWith(dialer *net.Dialer) *http.Transport {
	return &http.Transport{
		Proxy:                  nil, // a proxy would connect in place of this client, without its address check
		DialContext:            dialer.DialContext,
		TLSClientConfig:        &tls.Config{MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout:    10 * time.Second,
		ExpectContinueTimeout:  time.Second,
		IdleConnTimeout:        90 * time.Second,
		MaxIdleConns:           1024,
		MaxIdleConnsPerHost:    256, // with fewer, many connections would be closed and opened again, which costs more than a request
		MaxConnsPerHost:        256, // further requests wait instead of using up file descriptors
		MaxResponseHeaderBytes: 64 << 10,
		DisableCompression:     true, // responses are short, and the size limit applies to the bytes that were sent
		ForceAttemptHTTP2:      true,
		// Without pings, a connection that died silently fails requests for about 15 minutes.
		HTTP2: &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: 10 * time.Second},
	}
}

// copyOnDemand returns a function that derives a client from d.client at its first call, and returns that one ever after.
func (d *Dispatcher) copyOnDemand(derive func(*http.Client) *http.Client) func() *http.Client {
	return sync.OnceValue(func() *http.Client {
		c := derive(d.client)
		if c != d.client {
			d.mu.Lock()
			defer d.mu.Unlock()
			d.copies = append(d.copies, c)
		}
		return c
	})
}

// closeConnections closes the idle connections of the transports that d has made, and ends their dials for
// requests that are over. The program's own transport may still serve the program.
func (d *Dispatcher) closeConnections() {
	if d.ownTransport != nil {
		d.ownTransport.CloseIdleConnections()
	}
	d.mu.Lock()
	copies := d.copies
	d.mu.Unlock()
	for _, c := range copies {
		c.CloseIdleConnections()
	}
}

// unpooledClient returns a copy of c that opens a new connection for each request. A client whose
// transport is not an *http.Transport stays as it is.
func unpooledClient(c *http.Client) *http.Client {
	transport := transportOf(c)
	if transport == nil {
		return c
	}
	transport = transport.Clone()
	transport.DisableKeepAlives = true
	// HTTP/2 still keeps a connection whose request has ended during the dial. This limits for how long.
	transport.IdleConnTimeout = time.Second
	if conf := transport.TLSClientConfig; conf != nil && slices.Contains(conf.NextProtos, "h2") {
		transport.ForceAttemptHTTP2 = true // or the copy would offer HTTP/2 without speaking it
	}
	unpooled := *c
	unpooled.Transport = transport
	return &unpooled
}

// onceClient returns the client for attempts with AtMostOnce. They cannot be sent again, so they must
// not meet a connection that the receiver is closing.
func onceClient(c *http.Client) *http.Client {
	once := unpooledClient(c)
	transport := transportOf(once)
	if transport == nil {
		return c
	}
	// HTTP/2 is disabled, because its requests would share a connection.
	if transport.Protocols == nil || transport.Protocols.HTTP1() {
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetHTTP1(true)
		transport.ForceAttemptHTTP2 = false
		transport.TLSNextProto = make(map[string]func(string, *tls.Conn) http.RoundTripper)
		if transport.TLSClientConfig != nil {
			transport.TLSClientConfig.NextProtos = nil
		}
	}
	return once
}

// transportOf returns the client's transport if it is an *http.Transport, else nil.
func transportOf(c *http.Client) *http.Transport {
	transport, _ := cmp.Or(c.Transport, http.DefaultTransport).(*http.Transport)
	return transport
}

// errDowngrade refuses a redirect that would send the payload unencrypted.
var errDowngrade = errors.New("the redirect leads from https to http, which is refused; change the webhook's URL")

// redirect decides about a redirect, as the CheckRedirect of an http.Client. It follows up to
// FollowRedirects of them, and only if the method stays the same. A POST that becomes a GET
// would lose the payload and look like success. Once a redirect leads to another origin,
// secrets and signatures are no longer sent.
func (w *Webhook) redirect(req *http.Request, via []*http.Request) error {
	first := via[0]
	switch {
	case len(via) > w.FollowRedirects,
		req.Method != first.Method,
		slices.Contains(w.SuccessCodes, req.Response.StatusCode):
		return http.ErrUseLastResponse // judged by its status
	case via[len(via)-1].URL.Scheme == "https" && req.URL.Scheme != "https":
		return errDowngrade
	}
	req.Header.Del("Referer") // it would carry the query of the URL before
	hops := append(slices.Clone(via[1:]), req)
	if slices.ContainsFunc(hops, func(r *http.Request) bool { return origin(r.URL) != origin(first.URL) }) {
		for name := range w.SecretHeaders {
			req.Header.Del(name)
		}
		req.Header.Del("Authorization")
		req.Header.Del(headerSignature)
	}
	return nil
}

// origin returns the scheme, host and port of a URL. Secrets are sent only to the same origin.
func origin(u *url.URL) [3]string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return [3]string{u.Scheme, u.Hostname(), port}
}
