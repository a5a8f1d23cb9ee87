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

	"warren/fleet/poller/internal/fetch"
	"warren/fleet/poller/internal/server"
)

const (
	// Limits of one answer and of one poll, in bytes, and of a poll's requests.
	maxAnswer   = 4 << 20
	maxBytes    = 32 << 20
	maxRequests = 1000

	// connections is as many as small controllers serve well.
	connections  = 4
	maxRedirects = 5
	// connectWait tells a controller that is away from one that is slow.
	connectWait = 5 * time.Second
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

func statusOf(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return 0
}

// visit is the requests of one poll or action. Once it is logged in, it is safe for concurrent use.
type visit struct {
	*prober
	client          *http.Client
	root            gjson.Result
	requests, bytes atomic.Int64
}

// enter logs in and reads the resource at path, which is the collection of systems where it
// is empty. The caller has to leave, whatever the error.
func (v *visit) enter(ctx context.Context, path string) (first gjson.Result, err error) {
	if err := v.logins.CheckPause(); err != nil {
		return first, err
	}
	read := func() (err error) {
		if !v.root.Exists() {
			if v.root, err = v.get(ctx, "/redfish/v1/"); statusOf(err) == http.StatusNotFound {
				v.root, err = v.get(ctx, "/redfish/v1")
			}
		}
		if err == nil {
			first, err = v.get(ctx, cmp.Or(path, link(v.root.Get("Systems")), "/redfish/v1/Systems"))
		}
		return err
	}
	refused := func() bool { return statusOf(err) == http.StatusUnauthorized || statusOf(err) == http.StatusForbidden }
	if v.method != bySession || v.token != "" {
		if err = read(); err == nil && v.method == unknown {
			v.method = byBasic
		}
	}
	if v.method == bySession && v.token == "" || refused() && v.method != byBasic {
		if err = v.logIn(ctx); err == nil {
			v.method, err = bySession, read()
		}
	}
	if refused() {
		v.method = unknown // it may have been set up anew
		return first, v.logins.Failed(server.ErrRefused)
	}
	if err == nil {
		v.logins.Succeeded()
	}
	return first, err
}

// logIn waits for the answer beyond the end of ctx, since only that tells which session to end.
func (v *visit) logIn(ctx context.Context) error {
	if ctx.Err() != nil {
		return v.Explain(ctx.Err())
	}
	patient, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(overtime, stop) })()
	v.token, v.session = "", ""
	v.sessions = cmp.Or(link(v.root.Get("Links.Sessions")), v.sessions, "/redfish/v1/SessionService/Sessions")
	body, header, err := v.request(patient, http.MethodPost, v.sessions, map[string]string{"UserName": v.Option("username"), "Password": string(v.Secret)})
	v.token, v.session = header.Get("X-Auth-Token"), cmp.Or(header.Get("Location"), link(gjson.ParseBytes(body)))
	switch status := statusOf(err); {
	case v.token != "":
		return nil
	case status == 0 && header == nil && errors.As(err, new(unreached)):
		return err
	case status == 0:
		return v.logins.Failed(fmt.Errorf("the login was not answered with a session, and may have left one open: %w", cmp.Or(err, errors.New("it has no token"))))
	case status < http.StatusInternalServerError && v.method == unknown, status == http.StatusBadRequest: // it has no sessions, so Basic counts
		return &statusError{status: http.StatusUnauthorized}
	}
	return err
}

// leave ends the session if there is one, and closes the connections.
func (v *visit) leave(ctx context.Context) {
	defer v.client.CloseIdleConnections()
	if v.token == "" || v.session == "" {
		return
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), overtime)
	defer stop()
	if u, err := url.Parse(v.session); err == nil { // some controllers name themselves by another host
		v.session = u.EscapedPath()
	}
	if _, _, err := v.request(ctx, http.MethodDelete, v.session, nil); err == nil {
		v.token, v.session = "", ""
	}
}

// unreached is the failure of a request that was not sent.
type unreached struct{ error }

func (u unreached) Unwrap() error { return u.error }

func (p *prober) visit() *visit {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, stop := context.WithTimeout(ctx, connectWait)
		defer stop()
		return p.Dialer.DialContext(ctx, network, address)
	}
	transport := &http.Transport{DialContext: dial, TLSClientConfig: p.tls, MaxConnsPerHost: connections, MaxIdleConnsPerHost: connections, MaxResponseHeaderBytes: 64 << 10}
	return &visit{prober: p, client: &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// get reads a resource.
func (v *visit) get(ctx context.Context, path string) (gjson.Result, error) {
	if v.requests.Add(1) > maxRequests || v.bytes.Load() > maxBytes {
		return gjson.Result{}, fmt.Errorf("a poll reads at most %d resources and %d MiB", maxRequests, maxBytes>>20)
	}
	body, _, err := v.request(ctx, http.MethodGet, path, nil)
	if err != nil {
		return gjson.Result{}, err
	}
	if body = bytes.TrimPrefix(body, []byte("\ufeff")); json.Valid(body) && gjson.ParseBytes(body).IsObject() {
		return gjson.ParseBytes(body), nil
	}
	return gjson.Result{}, fmt.Errorf("the answer for %.100s is not Redfish's JSON", path)
}

// request follows redirects with the same method. Its errors are for people.
func (v *visit) request(ctx context.Context, method, path string, content any) ([]byte, http.Header, error) {
	at := v.Target.URL
	for range maxRedirects + 1 {
		next, err := at.Parse(path)
		if err != nil || !v.own(next) {
			return nil, nil, unreached{fmt.Errorf("the controller refers to %.100q, which the source does not name", path)}
		}
		at = next
		status, header, body, err := v.exchange(ctx, method, at, content)
		switch path = header.Get("Location"); {
		case err != nil:
			return nil, header, err
		case status/100 == 2, status == http.StatusSeeOther && method != http.MethodGet:
			return body, header, nil
		case status/100 != 3 || path == "":
			said := gjson.ParseBytes(body).Get("error")
			return nil, nil, &statusError{status, at.Path, text(said, `\@Message\.ExtendedInfo.0.Message`, "message")}
		}
	}
	return nil, nil, unreached{fmt.Errorf("the controller redirects more than %d times", maxRedirects)}
}

func (v *visit) own(u *url.URL) bool {
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	return u.Scheme == v.Target.URL.Scheme && u.User == nil && strings.EqualFold(net.JoinHostPort(u.Hostname(), port), v.Target.Address())
}

func (v *visit) exchange(ctx context.Context, method string, at *url.URL, content any) (status int, _ http.Header, body []byte, _ error) {
	var payload io.Reader
	if content != nil {
		encoded, _ := json.Marshal(content) // maps of texts
		payload = bytes.NewReader(encoded)
	}
	var wrote atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { wrote.Store(true) }})
	req, err := http.NewRequestWithContext(ctx, method, at.String(), payload)
	if err != nil {
		return 0, nil, nil, unreached{err}
	}
	req.Header = http.Header{"Accept": {"application/json"}, "OData-Version": {"4.0"}, "User-Agent": {"warren"}}
	if content != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if v.token != "" {
		req.Header.Set("X-Auth-Token", v.token)
	} else if v.method == byBasic || v.method == unknown && method == http.MethodGet {
		req.SetBasicAuth(v.Option("username"), string(v.Secret))
	}
	answer, err := v.client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok && !wrote.Load() {
		return 0, nil, nil, unreached{v.Explain(failed.Err)}
	}
	if err != nil {
		return 0, nil, nil, v.broken(err)
	}
	defer answer.Body.Close()
	body, cut, err := fetch.ReadAll(answer.Body, maxAnswer)
	v.bytes.Add(int64(len(body)))
	if cut {
		return 0, answer.Header, nil, fmt.Errorf("the answer for %.100s is longer than %d MiB", at.Path, maxAnswer>>20)
	}
	return answer.StatusCode, answer.Header, body, v.broken(err)
}

// broken explains a failure of the connection, and replaces one that may quote the answer.
func (v *visit) broken(err error) error {
	if explained := v.Explain(err); !errors.Is(explained, err) || err == nil {
		return explained
	}
	return errors.New("the answer is not HTTP")
}
