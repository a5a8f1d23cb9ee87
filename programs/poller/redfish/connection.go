package redfish

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tidwall/gjson"

	"warren/programs/poller/internal/fetch"
	"warren/programs/poller/internal/server"
)

const (
	// These limit the size of one answer, and the bytes and requests of one poll.
	maxAnswerBytes  = 4 << 20
	maxPollBytes    = 32 << 20
	maxPollRequests = 1000

	// maxConnections is the number of connections that even small controllers serve well.
	maxConnections = 4
	maxRedirects   = 5
	// connectTimeout is short, so that an unreachable controller can be told from a slow one.
	connectTimeout = 5 * time.Second
	// gracePeriod is how long logging in, and then logging out, may each continue after a poll's
	// time has run out.
	gracePeriod = 4 * time.Second
)

// statusError is the error for an HTTP status other than success.
type statusError struct {
	status int
	path   string
	// message is the controller's own explanation.
	message string
}

func (e *statusError) Error() string {
	return strings.TrimSpace(fmt.Sprintf("the controller answers %d %s for %.100s", e.status, http.StatusText(e.status), e.path))
}

// statusOf returns the HTTP status in err, or 0 if err is not a statusError.
func statusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

// connection is the link to a controller for one poll or action. It holds the HTTP client and
// counts the requests and bytes. Once it is logged in, it is safe for concurrent use.
type connection struct {
	*prober
	client *http.Client
	// root is the service root, /redfish/v1/, once it has been read.
	root            gjson.Result
	requests, bytes atomic.Int64
}

// authenticateAndGet reads the resource at path, or the collection of systems if path is empty. It
// tries Basic authentication first, unless the controller is known to need a session. The caller
// has to call close, even after an error.
func (c *connection) authenticateAndGet(ctx context.Context, path string) (resource gjson.Result, err error) {
	if err := c.logins.CheckPause(); err != nil {
		return resource, err
	}

	read := func() (err error) {
		if !c.root.Exists() {
			if c.root, err = c.getResource(ctx, "/redfish/v1/"); statusOf(err) == http.StatusNotFound {
				c.root, err = c.getResource(ctx, "/redfish/v1")
			}
		}
		if err == nil {
			resource, err = c.getResource(ctx, cmp.Or(path, linkOf(c.root.Get("Systems")), "/redfish/v1/Systems"))
		}
		return err
	}
	isRefused := func() bool { return statusOf(err) == http.StatusUnauthorized || statusOf(err) == http.StatusForbidden }

	// Try the credentials at hand: Basic authentication, or a session that is still open.
	if c.auth != authSession || c.token != "" {
		err = read()
		if err == nil && c.auth == authUnknown {
			c.auth = authBasic
		}
	}

	// Open a session if the controller is known to need one, or if it has refused the credentials
	// and is not known to accept Basic authentication.
	needsSession := c.auth == authSession && c.token == ""
	if needsSession || (isRefused() && c.auth != authBasic) {
		err = c.openSession(ctx)
		if err == nil {
			err = read()
			c.auth = authSession
		}
	}

	if isRefused() {
		c.auth = authUnknown // the controller may have been reconfigured
		return resource, c.logins.RecordFailure(server.ErrRefused)
	}
	if err == nil {
		c.logins.Reset()
	}
	return resource, err
}

// openSession logs in and stores the session's token and path. It waits for the answer even after
// ctx has ended, since only the answer says which session has to be closed later.
func (c *connection) openSession(ctx context.Context) error {
	if ctx.Err() != nil {
		return c.Explain(ctx.Err())
	}

	loginCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(gracePeriod, cancel) })
	defer stop()

	c.token = ""
	c.sessionPath = ""
	c.sessionsPath = cmp.Or(linkOf(c.root.Get("Links.Sessions")), c.sessionsPath, "/redfish/v1/SessionService/Sessions")
	body, header, err := c.sendRequest(loginCtx, http.MethodPost, c.sessionsPath, map[string]string{"UserName": c.Option("username"), "Password": string(c.Secret)})
	c.token = header.Get("X-Auth-Token")
	c.sessionPath = cmp.Or(header.Get("Location"), linkOf(gjson.ParseBytes(body)))

	switch status := statusOf(err); {
	case c.token != "":
		return nil
	// The request was not sent, so it cannot have left a session open.
	case status == 0 && header == nil && errors.As(err, new(notSentError)):
		return err
	case status == 0:
		return c.logins.RecordFailure(fmt.Errorf("the login was not answered with a session, and may have left one open: %w", cmp.Or(err, errors.New("it has no token"))))
	case status < http.StatusInternalServerError && c.auth == authUnknown, status == http.StatusBadRequest:
		// Assume that the controller has no sessions, so its refusal of Basic authentication
		// stands.
		return &statusError{status: http.StatusUnauthorized}
	}
	return err
}

// close ends the session if there is one, and closes the HTTP connections. If the session cannot be
// ended, its token is kept for the next poll.
func (c *connection) close(ctx context.Context) {
	defer c.client.CloseIdleConnections()
	if c.token == "" || c.sessionPath == "" {
		return
	}

	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), gracePeriod)
	defer stop()
	// Use only the path, since some controllers give another host name for themselves.
	if u, err := url.Parse(c.sessionPath); err == nil {
		c.sessionPath = u.EscapedPath()
	}
	if _, _, err := c.sendRequest(ctx, http.MethodDelete, c.sessionPath, nil); err == nil {
		c.token = ""
		c.sessionPath = ""
	}
}

// notSentError is the error for a request that has certainly not been sent.
type notSentError struct{ error }

func (e notSentError) Unwrap() error { return e.error }

func (p *prober) newConnection() *connection {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, stop := context.WithTimeout(ctx, connectTimeout)
		defer stop()
		return p.Dialer.DialContext(ctx, network, address)
	}
	transport := &http.Transport{DialContext: dial, TLSClientConfig: p.tls, MaxConnsPerHost: maxConnections, MaxIdleConnsPerHost: maxConnections, MaxResponseHeaderBytes: 64 << 10}
	return &connection{prober: p, client: &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// getResource reads the JSON object at path. It fails once the poll has exceeded its limits.
func (c *connection) getResource(ctx context.Context, path string) (gjson.Result, error) {
	requests := c.requests.Add(1)
	if requests > maxPollRequests || c.bytes.Load() > maxPollBytes {
		return gjson.Result{}, fmt.Errorf("a poll reads at most %d resources and %d MiB", maxPollRequests, maxPollBytes>>20)
	}

	body, _, err := c.sendRequest(ctx, http.MethodGet, path, nil)
	if err != nil {
		return gjson.Result{}, err
	}

	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	if json.Valid(body) && gjson.ParseBytes(body).IsObject() {
		return gjson.ParseBytes(body), nil
	}
	return gjson.Result{}, fmt.Errorf("the answer for %.100s is not Redfish's JSON", path)
}

// sendRequest sends a request, and follows redirects with the same method. It returns the answer's
// body and header. Its errors are worded for people.
func (c *connection) sendRequest(ctx context.Context, method, path string, content any) ([]byte, http.Header, error) {
	target := c.Target.URL
	for range maxRedirects + 1 {
		next, err := target.Parse(path)
		if err != nil || !c.isOwnOrigin(next) {
			return nil, nil, notSentError{fmt.Errorf("the controller refers to %.100q, which the source does not name", path)}
		}
		target = next

		status, header, body, err := c.roundTrip(ctx, method, target, content)
		path = header.Get("Location")
		switch {
		case err != nil:
			return nil, header, err
		case status/100 == 2, status == http.StatusSeeOther && method != http.MethodGet:
			return body, header, nil
		case status/100 != 3 || path == "":
			details := gjson.ParseBytes(body).Get("error")
			return nil, nil, &statusError{status, target.Path, textAt(details, `\@Message\.ExtendedInfo.0.Message`, "message")}
		}
	}
	return nil, nil, notSentError{fmt.Errorf("the controller redirects more than %d times", maxRedirects)}
}

// isOwnOrigin reports whether a URL has the scheme, host and port of the source's target.
func (c *connection) isOwnOrigin(u *url.URL) bool {
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	return u.Scheme == c.Target.URL.Scheme && u.User == nil && strings.EqualFold(net.JoinHostPort(u.Hostname(), port), c.Target.Address())
}

// roundTrip sends one request, and does not follow redirects. If content is not nil, it is sent as
// JSON.
func (c *connection) roundTrip(ctx context.Context, method string, target *url.URL, content any) (status int, _ http.Header, body []byte, _ error) {
	var payload io.Reader
	if content != nil {
		encoded, _ := json.Marshal(content) // a map of strings always encodes
		payload = bytes.NewReader(encoded)
	}

	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	req, err := http.NewRequestWithContext(ctx, method, target.String(), payload)
	if err != nil {
		return 0, nil, nil, notSentError{err}
	}

	req.Header = http.Header{"Accept": {"application/json"}, "OData-Version": {"4.0"}, "User-Agent": {"warren"}}
	if content != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if c.token != "" {
		req.Header.Set("X-Auth-Token", c.token)
		// While the method is not known, only GET requests try Basic authentication, so that the
		// request that opens a session goes without it.
	} else if c.auth == authBasic || (c.auth == authUnknown && method == http.MethodGet) {
		req.SetBasicAuth(c.Option("username"), string(c.Secret))
	}

	answer, err := c.client.Do(req)
	if urlErr, ok := errors.AsType[*url.Error](err); ok && !connected.Load() {
		return 0, nil, nil, notSentError{c.Explain(urlErr.Err)}
	}
	if err != nil {
		return 0, nil, nil, c.explainFailure(err)
	}
	defer answer.Body.Close()

	body, truncated, err := fetch.ReadAll(answer.Body, maxAnswerBytes)
	c.bytes.Add(int64(len(body)))
	if truncated {
		return 0, answer.Header, nil, fmt.Errorf("the answer for %.100s is longer than %d MiB", target.Path, maxAnswerBytes>>20)
	}
	return answer.StatusCode, answer.Header, body, c.explainFailure(err)
}

// explainFailure rewords a network error for people. It replaces any other error with a fixed text,
// since such an error may quote the controller's answer. It returns nil for nil.
func (c *connection) explainFailure(err error) error {
	if explained := c.Explain(err); !errors.Is(explained, err) || err == nil {
		return explained
	}
	return errors.New("the answer is not HTTP")
}
