package cloud

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"warren/internal/retry"
	"warren/programs/poller/internal/fetch"
	"warren/programs/poller/kind"

	"golang.org/x/sync/errgroup"
)

const (
	// LoginGrace is how long logging in or out may go on after a poll's time has run out.
	LoginGrace = 4 * time.Second
	// maxCalls is how many calls to one server run at once.
	maxCalls = 8
	// maxResponseBytes bounds the body of one response.
	maxResponseBytes = 32 << 20
	// maxPages and maxItems bound a list that comes in pages.
	maxPages = 1000
	maxItems = 100_000
	// connectTimeout is how long a server may take to accept a connection, and again for the TLS handshake.
	connectTimeout = 10 * time.Second
	// callTimeout bounds a whole call.
	callTimeout = 45 * time.Second
	// maxRetries is how often a read-only call is repeated while it is throttled.
	maxRetries = 3
)

// Refusal is an error that means that the provider has certainly not carried out the call.
type Refusal struct {
	// Code is the provider's name for the error.
	Code string
	// Message is warren's own text, which tells the user what to do. Detail is the provider's text,
	// which is shown only in the results of jobs.
	Message, Detail string
	// Throttled means that the provider has refused the call because calls come too often.
	Throttled bool
}

func (r *Refusal) Error() string { return r.Message }

// Refuse returns a Refusal for a request that is refused without asking the provider.
func Refuse(format string, args ...any) error { return &Refusal{Message: fmt.Sprintf(format, args...)} }

// CodeOf returns the code of the Refusal in err, or "" if there is none.
func CodeOf(err error) string {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r.Code
	}
	return ""
}

// ErrOverloaded marks a response that asks for a pause without saying whether the call was carried
// out. A proxy also responds this way when it loses its server after delivering the call. The text
// is the advice that ends the wrapping error's message.
var ErrOverloaded = errors.New("if that lasts, check its health, or poll less often with --every")

// IsThrottled reports whether err means that a read-only call should be repeated after a pause.
func IsThrottled(err error) bool {
	if r, ok := errors.AsType[*Refusal](err); ok && r.Throttled {
		return true
	}
	return errors.Is(err, ErrOverloaded)
}

// withDetail appends the provider's own text to an error that is a Refusal.
func withDetail(err error) error {
	if r, ok := errors.AsType[*Refusal](err); ok && r.Detail != "" {
		return fmt.Errorf("%w (%s)", err, r.Detail)
	}
	return err
}

// Client calls one server, through the source's Dialer and without a proxy. It follows no redirect.
type Client struct {
	source    kind.Source
	http      *http.Client
	callSlots chan struct{} // a semaphore that limits the running calls
	secrets   []string
}

// Response is a server's response, with its whole body.
type Response struct {
	Status int
	// Reason is the status line's text.
	Reason  string
	Cookies []*http.Cookie
	Body    []byte
}

// NewClient returns a client for the server at a URL. secrets are the texts that Sanitise hides.
func NewClient(s kind.Source, server *url.URL, secrets ...string) (*Client, error) {
	port, _ := strconv.ParseUint(server.Port(), 10, 16) // without a port, errors name only the host
	s.Target.Host = server.Hostname()
	s.Target.Port = uint16(port)
	config, err := s.TLS(nil)

	transport := &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, connectTimeout)
			defer cancel()
			return s.Dialer.DialContext(ctx, network, address)
		},
		TLSClientConfig: config, TLSHandshakeTimeout: connectTimeout, MaxIdleConnsPerHost: maxCalls, MaxResponseHeaderBytes: 256 << 10,
		// short, so that no command is sent on a connection that the server is just closing
		IdleConnTimeout: 2 * time.Second,
	}

	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{source: s, http: &http.Client{Transport: transport, CheckRedirect: noRedirect}, callSlots: make(chan struct{}, maxCalls), secrets: secrets}, err
}

// Do makes one call. Its errors are worded for users, and quote nothing that the server has sent.
func (c *Client) Do(req *http.Request) (Response, error) {
	select {
	case c.callSlots <- struct{}{}:
		defer func() { <-c.callSlots }()
	case <-req.Context().Done():
		return Response{}, c.source.Explain(req.Context().Err())
	}

	ctx, cancel := context.WithTimeout(req.Context(), callTimeout)
	defer cancel()
	req.Header.Set("User-Agent", "warren")
	res, err := c.http.Do(req.WithContext(ctx))
	if err != nil {
		return Response{}, c.explainError(cmp.Or(ctx.Err(), errors.Unwrap(err), err))
	}
	defer res.Body.Close()

	body, truncated, err := fetch.ReadAll(res.Body, maxResponseBytes)
	switch {
	case err != nil:
		return Response{}, c.explainError(cmp.Or(ctx.Err(), err))
	case truncated:
		return Response{}, fmt.Errorf("the answer is longer than %d MiB; check the address, or let the credentials see fewer machines", maxResponseBytes>>20)
	}

	_, reason, _ := strings.Cut(res.Status, " ")
	return Response{Status: res.StatusCode, Reason: reason, Cookies: res.Cookies(), Body: body}, nil
}

// explainError turns the error of a call into a message for users that quotes nothing from the
// server.
func (c *Client) explainError(err error) error {
	if explained := c.source.Explain(err); explained != err || strings.HasPrefix(err.Error(), "the certificate ") { //nolint:errorlint // Explain returns other errors unchanged
		return explained
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return fmt.Errorf("%s does not speak TLS", c.source.Target.Host)
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return c.source.Explain(context.DeadlineExceeded)
	}
	return fmt.Errorf("%s cannot be reached, or does not answer in HTTP; check the address", c.source.Target.Host)
}

// Sanitise makes a server's text safe to show, and hides the secrets in it.
func (c *Client) Sanitise(text string) string {
	return kind.Text(kind.Redact(text, []byte(strings.Join(c.secrets, "\n"))))
}

// Close ends the connections. The Client can be used again.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// UnexpectedError returns the error for a response that the named API does not define. The error is
// a Refusal only for a status from 300 to 499 other than a timeout, since only those statuses show
// that a command was not carried out.
func (a Response) UnexpectedError(api string) error {
	status := strings.TrimSpace(fmt.Sprint(a.Status, " ", http.StatusText(a.Status)))
	switch {
	case a.Status == http.StatusTooManyRequests:
		return &Refusal{Throttled: true, Message: fmt.Sprintf("%s is throttling calls (%s); if that lasts, poll less often with --every", api, status)}
	case a.Status == http.StatusServiceUnavailable:
		return fmt.Errorf("%s answers %s; %w", api, status, ErrOverloaded)
	case a.Status/100 == 2:
		return MalformedError(api)
	case a.Status >= http.StatusInternalServerError, a.Status == http.StatusRequestTimeout:
		return fmt.Errorf("%s answers %s; check its health", api, status)
	}
	return &Refusal{Code: strconv.Itoa(a.Status), Message: fmt.Sprintf("the server answers %s; check that the address is that of %s", status, api)}
}

// MalformedError returns the error for a response of the named API that cannot be parsed.
func MalformedError(api string) error {
	return fmt.Errorf("the answer is malformed; check that the address is that of %s", api)
}

// RetryThrottled makes a read-only call, and repeats it a few times while it is throttled.
func RetryThrottled[T any](ctx context.Context, call func() (T, error)) (T, error) {
	backoff := retry.Backoff{First: 250 * time.Millisecond, Max: 2 * time.Second}
	for attempt := 0; ; attempt++ {
		result, err := call()
		if !IsThrottled(err) || attempt == maxRetries {
			return result, err
		}
		if !backoff.Wait(ctx) {
			return result, err
		}
	}
}

// ForEachPage calls read for each page of a list, beginning with the empty token, until a page
// names no next token. It fails if the list is too long or the tokens repeat.
func ForEachPage(read func(token string) (items int, next string, _ error)) error {
	seen := map[string]bool{}
	total := 0
	for token := ""; !seen[token]; {
		items, next, err := read(token)
		total += items
		if err != nil || next == "" {
			return err
		}

		seen[token] = true
		token = next
		if len(seen) >= maxPages || total > maxItems {
			return fmt.Errorf("the list has more than %d pages or %d entries; let the credentials see fewer machines", maxPages, maxItems)
		}
	}
	return errors.New("the pages of the list go round in a circle; check the address, and any proxy before it")
}

// ForEachParallel calls fn for each item, a few at a time. After the first error it starts no
// further calls.
func ForEachParallel[T any](ctx context.Context, items []T, fn func(T) error) error {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxCalls / 2)
	for _, item := range items {
		group.Go(func() error {
			if groupCtx.Err() != nil {
				return errors.New("the time of the poll has run out; raise --timeout")
			}
			return fn(item)
		})
	}
	return group.Wait()
}
