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
	// These limit the bytes of one answer, the bytes of one poll, and the requests of one poll.
	maxAnswer   = 4 << 20
	maxBytes    = 32 << 20
	maxRequests = 1000

	// maxConnections is as many connections as small controllers serve well.
	maxConnections = 4
	maxRedirects   = 5
	// connectTimeout tells a controller that is unreachable from one that is slow to answer.
	connectTimeout = 5 * time.Second
	// overtime is how long logging in, and then out, may go on after a poll's time has run out.
	overtime = 4 * time.Second
)

// statusError is an answer with a status other than success.
type statusError struct {
	status int
	path   string
	// message is the controller's own explanation.
	message string
}

func (e *statusError) Error() string {
	return strings.TrimSpace(fmt.Sprintf("the controller answers %d %s for %.100s", e.status, http.StatusText(e.status), e.path))
}

// statusOf returns the HTTP status in err, or 0 if err is no statusError.
func statusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

// visit holds the connections and limits of one poll or action. Once it is logged in, it is safe
// for concurrent use.
type visit struct {
	*prober
	client          *http.Client
	root            gjson.Result
	requests, bytes atomic.Int64
}

// begin logs in and reads the resource at path, or the collection of systems if path is empty. It
// tries Basic authentication first, unless the controller is known to need a session. The caller
// has to call end, even after an error.
func (v *visit) begin(ctx context.Context, path string) (resource gjson.Result, err error) {
	if err := v.logins.CheckPause(); err != nil {
		return resource, err
	}
	read := func() (err error) {
		if !v.root.Exists() {
			if v.root, err = v.get(ctx, "/redfish/v1/"); statusOf(err) == http.StatusNotFound {
				v.root, err = v.get(ctx, "/redfish/v1")
			}
		}
		if err == nil {
			resource, err = v.get(ctx, cmp.Or(path, linkOf(v.root.Get("Systems")), "/redfish/v1/Systems"))
		}
		return err
	}
	refused := func() bool { return statusOf(err) == http.StatusUnauthorized || statusOf(err) == http.StatusForbidden }
	if v.auth != authSession || v.token != "" {
		err = read()
		if err == nil && v.auth == authUnknown {
			v.auth = authBasic
		}
	}
	needsSession := v.auth == authSession && v.token == ""
	if needsSession || (refused() && v.auth != authBasic) {
		err = v.logIn(ctx)
		if err == nil {
			err = read()
			v.auth = authSession
		}
	}
	if refused() {
		v.auth = authUnknown // the controller may have been set up again
		return resource, v.logins.Failed(server.ErrRefused)
	}
	if err == nil {
		v.logins.Succeeded()
	}
	return resource, err
}

// logIn opens a session. It waits for the answer beyond the end of ctx, since only the answer says
// which session has to be ended.
func (v *visit) logIn(ctx context.Context) error {
	if ctx.Err() != nil {
		return v.Explain(ctx.Err())
	}
	loginCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(overtime, cancel) })
	defer stop()
	v.token = ""
	v.sessionPath = ""
	v.sessionsPath = cmp.Or(linkOf(v.root.Get("Links.Sessions")), v.sessionsPath, "/redfish/v1/SessionService/Sessions")
	body, header, err := v.request(loginCtx, http.MethodPost, v.sessionsPath, map[string]string{"UserName": v.Option("username"), "Password": string(v.Secret)})
	v.token = header.Get("X-Auth-Token")
	v.sessionPath = cmp.Or(header.Get("Location"), linkOf(gjson.ParseBytes(body)))
	switch status := statusOf(err); {
	case v.token != "":
		return nil
	case status == 0 && header == nil && errors.As(err, new(notSentError)):
		return err
	case status == 0:
		return v.logins.Failed(fmt.Errorf("the login was not answered with a session, and may have left one open: %w", cmp.Or(err, errors.New("it has no token"))))
	case status < http.StatusInternalServerError && v.auth == authUnknown, status == http.StatusBadRequest: // the controller has no sessions, so its refusal of Basic stands
		return &statusError{status: http.StatusUnauthorized}
	}
	return err
}

// end ends the session if there is one, and closes the connections.
func (v *visit) end(ctx context.Context) {
	defer v.client.CloseIdleConnections()
	if v.token == "" || v.sessionPath == "" {
		return
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), overtime)
	defer stop()
	if u, err := url.Parse(v.sessionPath); err == nil { // some controllers name themselves by another host
		v.sessionPath = u.EscapedPath()
	}
	if _, _, err := v.request(ctx, http.MethodDelete, v.sessionPath, nil); err == nil {
		v.token = ""
		v.sessionPath = ""
	}
}

// notSentError is the failure of a request that was not sent.
type notSentError struct{ error }

func (u notSentError) Unwrap() error { return u.error }

func (p *prober) newVisit() *visit {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, stop := context.WithTimeout(ctx, connectTimeout)
		defer stop()
		return p.Dialer.DialContext(ctx, network, address)
	}
	transport := &http.Transport{DialContext: dial, TLSClientConfig: p.tls, MaxConnsPerHost: maxConnections, MaxIdleConnsPerHost: maxConnections, MaxResponseHeaderBytes: 64 << 10}
	return &visit{prober: p, client: &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// get reads a resource, within the limits of the poll.
func (v *visit) get(ctx context.Context, path string) (gjson.Result, error) {
	requests := v.requests.Add(1)
	if requests > maxRequests || v.bytes.Load() > maxBytes {
		return gjson.Result{}, fmt.Errorf("a poll reads at most %d resources and %d MiB", maxRequests, maxBytes>>20)
	}
	body, _, err := v.request(ctx, http.MethodGet, path, nil)
	if err != nil {
		return gjson.Result{}, err
	}
	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	if json.Valid(body) && gjson.ParseBytes(body).IsObject() {
		return gjson.ParseBytes(body), nil
	}
	return gjson.Result{}, fmt.Errorf("the answer for %.100s is not Redfish's JSON", path)
}

// request makes a request, and follows redirects with the same method. Its errors are for people.
func (v *visit) request(ctx context.Context, method, path string, content any) ([]byte, http.Header, error) {
	target := v.Target.URL
	for range maxRedirects + 1 {
		next, err := target.Parse(path)
		if err != nil || !v.isOwnOrigin(next) {
			return nil, nil, notSentError{fmt.Errorf("the controller refers to %.100q, which the source does not name", path)}
		}
		target = next
		status, header, body, err := v.exchange(ctx, method, target, content)
		path = header.Get("Location")
		switch {
		case err != nil:
			return nil, header, err
		case status/100 == 2, status == http.StatusSeeOther && method != http.MethodGet:
			return body, header, nil
		case status/100 != 3 || path == "":
			details := gjson.ParseBytes(body).Get("error")
			return nil, nil, &statusError{status, target.Path, text(details, `\@Message\.ExtendedInfo.0.Message`, "message")}
		}
	}
	return nil, nil, notSentError{fmt.Errorf("the controller redirects more than %d times", maxRedirects)}
}

// isOwnOrigin reports whether a URL has the scheme, host and port of the source's target.
func (v *visit) isOwnOrigin(u *url.URL) bool {
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	return u.Scheme == v.Target.URL.Scheme && u.User == nil && strings.EqualFold(net.JoinHostPort(u.Hostname(), port), v.Target.Address())
}

// exchange makes one request. content, unless it is nil, is sent as JSON.
func (v *visit) exchange(ctx context.Context, method string, target *url.URL, content any) (status int, _ http.Header, body []byte, _ error) {
	var payload io.Reader
	if content != nil {
		encoded, _ := json.Marshal(content) // maps of texts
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
	if v.token != "" {
		req.Header.Set("X-Auth-Token", v.token)
	} else if v.auth == authBasic || (v.auth == authUnknown && method == http.MethodGet) {
		req.SetBasicAuth(v.Option("username"), string(v.Secret))
	}
	answer, err := v.client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok && !connected.Load() {
		return 0, nil, nil, notSentError{v.Explain(failed.Err)}
	}
	if err != nil {
		return 0, nil, nil, v.explainFailure(err)
	}
	defer answer.Body.Close()
	body, cut, err := fetch.ReadAll(answer.Body, maxAnswer)
	v.bytes.Add(int64(len(body)))
	if cut {
		return 0, answer.Header, nil, fmt.Errorf("the answer for %.100s is longer than %d MiB", target.Path, maxAnswer>>20)
	}
	return answer.StatusCode, answer.Header, body, v.explainFailure(err)
}

// explainFailure explains a failure of the connection. It replaces any other error, which may quote
// the answer.
func (v *visit) explainFailure(err error) error {
	if explained := v.Explain(err); !errors.Is(explained, err) || err == nil {
		return explained
	}
	return errors.New("the answer is not HTTP")
}
