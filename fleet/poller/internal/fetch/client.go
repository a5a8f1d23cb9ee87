package fetch

import (
	"cmp"
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/poller/kind"
	"warren/fleet/series"
)

const (
	maxRedirects = 10
	maxCookies   = 50
	maxHeader    = 256 << 10
	headerName   = `[A-Za-z0-9_-]+`
)

// Secret describes the secret of a kind that fetches.
const Secret = "the password, or without --username a bearer token"

// Options are a kind's own options, followed by those that New reads.
func Options(own ...*agentlessv1.Option) []*agentlessv1.Option {
	return slices.Concat(own, []*agentlessv1.Option{
		{
			Name: "header", Type: kind.TextOption, List: true, Help: "a header to send, which is stored openly", BindsSecret: true,
			Pattern: headerName + `:.*`, Form: "NAME: VALUE",
		},
		kind.Username(),
		{
			Name: "secret-header", Type: kind.TextOption, Help: "send the secret as this header, such as X-API-Key", BindsSecret: true,
			Pattern: headerName, Form: "the name of a header",
		},
	}, kind.TLSOptions(), []*agentlessv1.Option{kind.ServerName(), kind.Timeout()})
}

// Client fetches the URL of one source. Its fields may be changed before the first Fetch.
type Client struct {
	URL          *url.URL
	Method, Body string
	Header       http.Header
	// Expects tells which statuses are right. A redirect that is expected is not followed.
	Expects func(status int) bool
	// ContentType is that of the answer whose body is being read.
	ContentType string

	source kind.Source
	tls    *tls.Config
	// The rest is of the Fetch that runs.
	reading *kind.Reading
	phases  [len(phases)]time.Duration
	since   time.Time
	cookies []*http.Cookie
}

const (
	resolving = iota
	connecting
	handshaking
	waiting
	transferring
)

var phases = [...]string{"resolve", "connect", "tls", "wait", "transfer"} //nolint:gochecknoglobals // never written

// New makes a client that sends GET and expects a status from 200 to 299.
func New(s kind.Source) (*Client, error) {
	c := &Client{
		URL: s.Target.URL, Method: http.MethodGet, Header: http.Header{"User-Agent": {"warren"}}, source: s,
		Expects: func(status int) bool { return status/100 == 2 },
	}
	given := http.Header{}
	for _, line := range s.List("header") {
		name, value, _ := strings.Cut(line, ":")
		given.Add(name, strings.TrimSpace(value))
	}
	for name, values := range given {
		c.Header[name] = values
	}
	if s.Option("username") == "" && strings.ContainsFunc(string(s.Secret), unicode.IsControl) {
		return nil, errors.New("the secret cannot be sent in a header, since it has a line break or another control character")
	}
	var err error
	c.tls, err = s.TLS(func(sent []*x509.Certificate, chains [][]*x509.Certificate) {
		if len(c.reading.Inventory.GetCertificates()) == 0 { // a redirect meets it again
			c.reading.Certificate(s.Target.Address(), sent, chains)
		}
	})
	return c, err
}

// Default sets a header unless the source does.
func (c *Client) Default(name, value string) { c.Header.Set(name, cmp.Or(c.Header.Get(name), value)) }

// Fetch makes the request, and calls read with the body of an answer that is expected. It adds
// the status, the time by phase and the certificate's expiry to r. Its errors are for people.
func (c *Client) Fetch(ctx context.Context, r *kind.Reading, read func(body io.Reader) error) error {
	c.reading = r
	c.phases = [len(phases)]time.Duration{}
	c.since = time.Now()
	defer func() { c.reading, c.cookies = nil, nil }()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{DNSDone: func(httptrace.DNSDoneInfo) { c.ended(resolving) }})
	at, method := c.URL, c.Method
	for range maxRedirects + 1 {
		status, next, err := c.exchange(ctx, method, at, true, read)
		if status == 0 && refusedLocally(err, "unexpected message") {
			status, next, err = c.exchange(ctx, method, at, false, read)
		}
		if next != nil {
			at = next
			if method != http.MethodHead && status < http.StatusTemporaryRedirect {
				method = http.MethodGet
			}
			continue
		}
		if status != 0 {
			r.Add(series.ProbeHTTPStatus, float64(status))
			for i, name := range phases {
				r.Add(series.ProbePhaseSeconds, c.phases[i].Seconds(), "phase", name)
			}
		}
		return c.source.Explain(err)
	}
	return fmt.Errorf("the server redirects more than %d times", maxRedirects)
}

func (c *Client) ended(phase int) {
	now := time.Now()
	c.phases[phase] += now.Sub(c.since)
	c.since = now
}

// exchange makes one request. next is where to go on.
func (c *Client) exchange(ctx context.Context, method string, at *url.URL, renegotiate bool, read func(io.Reader) error) (status int, next *url.URL, err error) {
	conn, hangUp, err := c.source.Dialer.Connect(ctx, "tcp", net.JoinHostPort(at.Hostname(), port(at)))
	if err != nil {
		return 0, nil, err
	}
	defer hangUp()
	c.ended(connecting)
	if at.Scheme == "https" {
		if renegotiate {
			conn, err = kind.Handshake(ctx, conn, c.tls)
		} else {
			conn, err = handshakeOnce(ctx, conn, c.tls)
		}
		if err != nil {
			return 0, nil, err
		}
		c.ended(handshaking)
	}
	answer, err := roundTrip(conn, c.request(method, at)) //nolint:bodyclose // that would read an endless body; the connection is closed
	if err != nil {
		return 0, nil, err
	}
	c.ended(waiting)
	if status = answer.StatusCode; !c.Expects(status) {
		c.keepCookies(answer)
		next, err = c.redirect(answer)
		return status, next, err
	}
	c.reading.Found("The server answers with the status %s.", statusText(status))
	defer c.ended(transferring)
	c.ContentType = answer.Header.Get("Content-Type")
	body := io.Reader(answer.Body)
	if strings.EqualFold(answer.Header.Get("Content-Encoding"), "gzip") && answer.Body != http.NoBody {
		if body, err = gzip.NewReader(body); err != nil {
			return status, nil, unquoted(err, "the answer is not compressed as it says")
		}
	}
	return status, nil, read(bodyReader{body})
}

func (c *Client) request(method string, at *url.URL) *http.Request {
	r := &http.Request{Method: method, URL: at, Header: c.Header.Clone(), Host: c.Header.Get("Host"), Close: true}
	if c.Body != "" && method == c.Method {
		r.Body, r.ContentLength = io.NopCloser(strings.NewReader(c.Body)), int64(len(c.Body))
	}
	for _, cookie := range c.cookies {
		r.AddCookie(cookie)
	}
	secret := string(c.source.Secret)
	user := c.source.Option("username")
	header := c.source.Option("secret-header")
	switch {
	case port(at) != port(c.URL) && (port(c.URL) != "80" || port(at) != "443"):
	case user != "":
		r.SetBasicAuth(user, secret)
	case secret != "" && header != "":
		r.Header.Set(header, secret)
	case secret != "":
		r.Header.Set("Authorization", "Bearer "+secret)
	}
	return r
}

// keepCookies serves login pages, which redirect in a circle until their cookie comes back. It
// needs no jar, since redirects stay on one host and never leave HTTPS.
func (c *Client) keepCookies(answer *http.Response) {
	for _, cookie := range answer.Cookies() {
		c.cookies = slices.DeleteFunc(c.cookies, func(old *http.Cookie) bool { return old.Name == cookie.Name })
		if cookie.MaxAge >= 0 && len(c.cookies) < maxCookies {
			c.cookies = append(c.cookies, cookie)
		}
	}
}

// redirect says where an answer with an unexpected status leads, or else what is wrong.
func (c *Client) redirect(answer *http.Response) (*url.URL, error) {
	at, wrong := answer.Request.URL, "wrong status: the server answers "+statusText(answer.StatusCode)
	to, err := answer.Location()
	switch {
	case answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden:
		return nil, errors.New(wrong + "; check --username and the secret")
	case answer.StatusCode/100 != 3 || err != nil:
		return nil, errors.New(wrong)
	}
	if named := (&url.URL{Host: c.Header.Get("Host")}).Hostname(); named != "" && strings.EqualFold(to.Hostname(), named) {
		to.Host = net.JoinHostPort(at.Hostname(), port(to))
	}
	sameOrigin, upgrade := to.Scheme == at.Scheme && port(to) == port(at), at.Scheme == "http" && to.Scheme == "https"
	if !strings.EqualFold(to.Hostname(), at.Hostname()) || !sameOrigin && !upgrade {
		return nil, fmt.Errorf("%s and redirects to %.10s://%.80s, which the source does not name; make that the target", wrong, to.Scheme, to.Host)
	}
	return to, nil
}

func port(u *url.URL) string {
	if u.Scheme == "https" {
		return cmp.Or(u.Port(), "443")
	}
	return cmp.Or(u.Port(), "80")
}

func statusText(status int) string {
	return strings.TrimSpace(strconv.Itoa(status) + " " + http.StatusText(status))
}

// unquoted keeps an error of the connection, and replaces one that may quote the answer.
func unquoted(err error, instead string) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(*net.OpError)) {
		return err
	}
	return errors.New(instead)
}

type bodyReader struct{ io.Reader }

func (b bodyReader) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	return n, unquoted(err, "the body of the answer is malformed")
}

// ReadAll reads at most limit bytes, and tells whether there were more.
func ReadAll(body io.Reader, limit int) (text []byte, cut bool, err error) {
	text, err = io.ReadAll(io.LimitReader(body, int64(limit)+1))
	return text[:min(len(text), limit)], len(text) > limit, err
}
