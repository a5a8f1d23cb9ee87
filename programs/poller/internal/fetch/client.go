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
	"warren/fleet/series"
	"warren/programs/poller/kind"
)

const (
	maxRedirects = 10
	maxCookies   = 50
	maxHeader    = 256 << 10        // in bytes
	headerName   = `[A-Za-z0-9_-]+` // a regular expression
)

// Secret describes the secret to users, for the kinds that use this package.
const Secret = "the password, or without --username a bearer token"

// Options returns a kind's own options, followed by the options that a Client reads.
func Options(own ...*agentlessv1.Option) []*agentlessv1.Option {
	return slices.Concat(own, []*agentlessv1.Option{
		{
			// BindsSecret means that the option decides who gets to see the secret, so changing the
			// option requires giving the secret again.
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
	// Expects reports whether a status counts as success. A redirect that is expected is not
	// followed.
	Expects func(status int) bool
	// ContentType is the content type of the response whose body is being read.
	ContentType string

	source kind.Source
	tls    *tls.Config

	// The remaining fields belong to the running call of Fetch.
	reading    *kind.Reading
	phaseTimes [len(phaseNames)]time.Duration
	phaseStart time.Time
	cookies    []*http.Cookie
}

// The phases of a request, as indexes into phaseNames.
const (
	phaseResolve = iota
	phaseConnect
	phaseTLS
	phaseWait
	phaseTransfer
)

var phaseNames = [...]string{"resolve", "connect", "tls", "wait", "transfer"} //nolint:gochecknoglobals // never written

// New makes a client that sends GET and expects a status from 200 to 299.
func New(s kind.Source) (*Client, error) {
	c := &Client{
		URL: s.Target.URL, Method: http.MethodGet, Header: http.Header{"User-Agent": {"warren"}}, source: s,
		Expects: func(status int) bool { return status/100 == 2 },
	}

	sourceHeader := http.Header{}
	for _, line := range s.List("header") {
		name, value, _ := strings.Cut(line, ":")
		sourceHeader.Add(name, strings.TrimSpace(value))
	}
	for name, values := range sourceHeader {
		c.Header[name] = values
	}

	if s.Option("username") == "" && strings.ContainsFunc(string(s.Secret), unicode.IsControl) {
		return nil, errors.New("the secret cannot be sent in a header, since it has a line break or another control character")
	}

	var err error
	c.tls, err = s.TLS(func(sent []*x509.Certificate, chains [][]*x509.Certificate) {
		if len(c.reading.Inventory.GetCertificates()) == 0 { // after a redirect, the same certificate is seen again
			c.reading.AddCertificate(s.Target.Address(), sent, chains)
		}
	})
	return c, err
}

// SetDefaultHeader sets a header unless the source has set it.
func (c *Client) SetDefaultHeader(name, value string) {
	c.Header.Set(name, cmp.Or(c.Header.Get(name), value))
}

// Fetch makes the request, and calls read with the body if the status is expected. It adds the
// status, the time of each phase and the certificate's expiry to r. Its errors are worded for
// users.
func (c *Client) Fetch(ctx context.Context, r *kind.Reading, read func(body io.Reader) error) error {
	c.reading = r
	c.phaseTimes = [len(phaseNames)]time.Duration{}
	c.phaseStart = time.Now()
	defer func() {
		c.reading = nil
		c.cookies = nil
	}()

	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{DNSDone: func(httptrace.DNSDoneInfo) { c.endPhase(phaseResolve) }})
	target := c.URL
	method := c.Method
	for range maxRedirects + 1 {
		status, next, err := c.exchange(ctx, method, target, true, read)
		if status == 0 && isLocalAlert(err, "unexpected message") { // the server has answered in the middle of a renegotiation
			status, next, err = c.exchange(ctx, method, target, false, read)
		}
		if next != nil {
			target = next
			// The redirects 307 and 308 keep the method. After any other redirect, every method but
			// HEAD becomes GET.
			if method != http.MethodHead && status < http.StatusTemporaryRedirect {
				method = http.MethodGet
			}
			continue
		}

		if status != 0 {
			r.Add(series.ProbeHTTPStatus, float64(status))
			for i, name := range phaseNames {
				r.Add(series.ProbePhaseSeconds, c.phaseTimes[i].Seconds(), "phase", name)
			}
		}
		return c.source.Explain(err)
	}
	return fmt.Errorf("the server redirects more than %d times", maxRedirects)
}

// endPhase adds the time since the last phase ended to the given phase.
func (c *Client) endPhase(phase int) {
	now := time.Now()
	c.phaseTimes[phase] += now.Sub(c.phaseStart)
	c.phaseStart = now
}

// exchange makes one request on a connection of its own. status is 0 if no response came, and next
// is the URL of a redirect to follow.
func (c *Client) exchange(ctx context.Context, method string, target *url.URL, allowRenegotiation bool, read func(io.Reader) error) (status int, next *url.URL, err error) {
	conn, hangUp, err := c.source.Dialer.Connect(ctx, "tcp", net.JoinHostPort(target.Hostname(), portOf(target)))
	if err != nil {
		return 0, nil, err
	}
	defer hangUp()
	c.endPhase(phaseConnect)

	if target.Scheme == "https" {
		if allowRenegotiation {
			conn, err = kind.Handshake(ctx, conn, c.tls)
		} else {
			conn, err = handshakeWithoutRenegotiation(ctx, conn, c.tls)
		}
		if err != nil {
			return 0, nil, err
		}
		c.endPhase(phaseTLS)
	}

	response, err := roundTrip(conn, c.newRequest(method, target)) //nolint:bodyclose // that would read an endless body; the connection is closed
	if err != nil {
		return 0, nil, err
	}
	c.endPhase(phaseWait)
	status = response.StatusCode

	if !c.Expects(status) {
		c.storeCookies(response)
		next, err = c.redirectTarget(response)
		return status, next, err
	}

	c.reading.AddFinding("The server answers with the status %s.", statusText(status))
	defer c.endPhase(phaseTransfer)
	c.ContentType = response.Header.Get("Content-Type")
	body := io.Reader(response.Body)
	if strings.EqualFold(response.Header.Get("Content-Encoding"), "gzip") && response.Body != http.NoBody {
		if body, err = gzip.NewReader(body); err != nil {
			return status, nil, sanitiseError(err, "the answer is not compressed as it says")
		}
	}
	return status, nil, read(bodyReader{body})
}

// newRequest builds the request for a URL. It adds the secret only for the source's own port, and
// for port 443 if the source has port 80.
func (c *Client) newRequest(method string, target *url.URL) *http.Request {
	r := &http.Request{Method: method, URL: target, Header: c.Header.Clone(), Host: c.Header.Get("Host"), Close: true}
	if c.Body != "" && method == c.Method {
		r.Body = io.NopCloser(strings.NewReader(c.Body))
		r.ContentLength = int64(len(c.Body))
	}
	for _, cookie := range c.cookies {
		r.AddCookie(cookie)
	}

	secret := string(c.source.Secret)
	user := c.source.Option("username")
	secretHeader := c.source.Option("secret-header")
	samePort := portOf(target) == portOf(c.URL)
	upgraded := portOf(c.URL) == "80" && portOf(target) == "443"
	switch {
	case !samePort && !upgraded: // another service gets no secret
	case user != "":
		r.SetBasicAuth(user, secret)
	case secret != "" && secretHeader != "":
		r.Header.Set(secretHeader, secret)
	case secret != "":
		r.Header.Set("Authorization", "Bearer "+secret)
	}
	return r
}

// storeCookies stores a response's cookies for the following redirects, since login pages redirect
// in a circle until their cookie comes back. No cookie jar is needed, since redirects stay on one
// host and never leave HTTPS.
func (c *Client) storeCookies(response *http.Response) {
	for _, cookie := range response.Cookies() {
		c.cookies = slices.DeleteFunc(c.cookies, func(old *http.Cookie) bool { return old.Name == cookie.Name })
		if cookie.MaxAge >= 0 && len(c.cookies) < maxCookies {
			c.cookies = append(c.cookies, cookie)
		}
	}
}

// redirectTarget returns the URL to which a response with an unexpected status redirects. It
// returns an error if the response is not a redirect, or if the redirect may not be followed.
func (c *Client) redirectTarget(response *http.Response) (*url.URL, error) {
	from := response.Request.URL
	wrongStatus := "wrong status: the server answers " + statusText(response.StatusCode)
	to, err := response.Location()
	switch {
	case response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden:
		return nil, errors.New(wrongStatus + "; check --username and the secret")
	case response.StatusCode/100 != 3 || err != nil:
		return nil, errors.New(wrongStatus)
	}

	// If the source sets the Host header, the server redirects to the name in that header. Replace
	// that name by the host that was dialled.
	if virtualHost := (&url.URL{Host: c.Header.Get("Host")}).Hostname(); virtualHost != "" && strings.EqualFold(to.Hostname(), virtualHost) {
		to.Host = net.JoinHostPort(from.Hostname(), portOf(to))
	}

	sameOrigin := to.Scheme == from.Scheme && portOf(to) == portOf(from)
	upgrade := from.Scheme == "http" && to.Scheme == "https"
	if !strings.EqualFold(to.Hostname(), from.Hostname()) || !(sameOrigin || upgrade) {
		return nil, fmt.Errorf("%s and redirects to %.10s://%.80s, which the source does not name; make that the target", wrongStatus, to.Scheme, to.Host)
	}
	return to, nil
}

// portOf returns the port of a URL, or the default of its scheme.
func portOf(u *url.URL) string {
	if u.Scheme == "https" {
		return cmp.Or(u.Port(), "443")
	}
	return cmp.Or(u.Port(), "80")
}

func statusText(status int) string {
	return strings.TrimSpace(strconv.Itoa(status) + " " + http.StatusText(status))
}

// sanitiseError returns a connection error unchanged. Any other error may quote the server's
// response, so it is replaced by an error with the text replacement.
func sanitiseError(err error, replacement string) error {
	isCutOff := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	if err == nil || isCutOff || errors.As(err, new(*net.OpError)) {
		return err
	}
	return errors.New(replacement)
}

// bodyReader reads the body of a response. Its errors never quote the body.
type bodyReader struct{ io.Reader }

func (b bodyReader) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	return n, sanitiseError(err, "the body of the answer is malformed")
}

// ReadAll reads at most limit bytes. truncated reports whether the body was longer.
func ReadAll(body io.Reader, limit int) (text []byte, truncated bool, err error) {
	text, err = io.ReadAll(io.LimitReader(body, int64(limit)+1))
	return text[:min(len(text), limit)], len(text) > limit, err
}
