package automation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect/v2"

	"warren/feature/automation/assistant"
	"warren/feature/automation/calls"
	"warren/node/caller"
	"warren/node/fault"
)

// The reasons of refusals that have an HTTP status of their own.
const (
	unauthenticated = "unauthenticated"
	tooOften        = "too-often"
	tooLarge        = "too-large"
	wrongMethod     = "wrong-method"
)

// maxRunning is how many calls are answered at a time, which bounds their memory. Others wait.
const maxRunning = 8

// listener serves the HTTP API.
type listener struct {
	*feature
	running chan struct{}
	mcp     func() http.Handler
}

func newListener(f *feature) *listener {
	mcp := sync.OnceValue(func() http.Handler { return assistant.Handler(f.local, f.machine.Version) })
	return &listener{feature: f, running: make(chan struct{}, maxRunning), mcp: mcp}
}

// serve answers on a socket until ctx ends.
func (l *listener) serve(ctx context.Context, socket net.Listener) error {
	server := &http.Server{
		Handler: l, MaxHeaderBytes: 16 << 10, ReadTimeout: 30 * time.Second, WriteTimeout: 2 * time.Minute, IdleTimeout: 2 * time.Minute,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(l.machine.Log.Handler(), slog.LevelDebug),
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() }) // Serve reports what matters
	defer stop()

	if err := server.Serve(socket); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (l *listener) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if err := l.answer(w, r); err != nil {
		writeError(w, fault.Of(err))
	}
}

// answer writes nothing if it returns an error.
func (l *listener) answer(w http.ResponseWriter, r *http.Request) error {
	if err := checkFromProgram(r); err != nil {
		return err
	}
	if r.URL.Path == "/openapi.json" {
		_, _ = io.WriteString(w, calls.OpenAPI) // a caller who has gone reads nothing
		return nil
	}

	ctx, err := l.authenticate(r)
	if err != nil {
		return err
	}
	call, isPublished := calls.Find(r.URL.Path)
	switch {
	case !isPublished && r.URL.Path != "/mcp":
		return fault.New(fault.NotFound, "the API has no call %.100q", r.URL.Path).Try("one of those in /openapi.json")
	case r.Method != http.MethodPost:
		return fault.New(fault.Invalid, "every call is a POST").Because(wrongMethod).Try("curl -d '{}'")
	case r.URL.RawQuery != "":
		return fault.New(fault.Invalid, "a call takes nothing in its URL").Try("keys in its JSON body")
	}
	body, err := readBody(w, r)
	if err != nil {
		return err
	}
	if !isPublished {
		if err := calls.CheckNoBatch(body); err != nil {
			return err
		}
	}

	select {
	case l.running <- struct{}{}:
		defer func() { <-l.running }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if !isPublished {
		r = r.WithContext(ctx)
		r.Body = io.NopCloser(bytes.NewReader(body))
		l.mcp().ServeHTTP(w, r)
		return nil
	}

	answer, err := call.Answer(ctx, l.local, body)
	if err == nil {
		_, _ = w.Write(answer) // as above
	}
	return err
}

// checkFromProgram refuses what a web page could make a browser on this machine send.
func checkFromProgram(r *http.Request) error {
	host := (&url.URL{Host: r.Host}).Hostname()
	if !strings.EqualFold(host, "localhost") && !net.ParseIP(host).IsLoopback() {
		return fault.New(fault.Denied, "the API does not answer under the name %.100q", host).Try("localhost, and have a proxy send that as the header Host")
	}
	if len(r.Header.Values("Origin")) > 0 {
		return fault.New(fault.Denied, "the API does not answer web pages").Try("a call from a server or a script, without the header Origin")
	}
	return nil
}

// authenticate returns the request's context with the service account as its caller.
func (l *listener) authenticate(r *http.Request) (context.Context, error) {
	scheme, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		secret = ""
	}
	if err := l.tokens.use(strings.TrimSpace(secret), time.Now()); err != nil {
		return nil, err
	}
	if err := l.checkServiceAccount(); err != nil {
		return nil, err
	}

	key, err := l.machine.Files.Technician()
	if err != nil {
		return nil, err
	}
	ctx := caller.As(r.Context(), key.UID)
	if _, err := l.caller.Who(ctx); err != nil { // it was revoked, or its time is over
		return nil, fault.Of(err).Because(unauthenticated)
	}
	return ctx, nil
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	overLimit := fault.New(fault.Invalid, "a call may have at most %d KiB", calls.MaxBody>>10).Because(tooLarge).Try("a smaller one")
	if r.ContentLength > calls.MaxBody {
		return nil, overLimit
	}

	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, calls.MaxBody))
	if _, isOver := errors.AsType[*http.MaxBytesError](err); isOver {
		return nil, overLimit
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "the body did not arrive: %w", err).Try("again")
	}
	return body, calls.CheckNesting(body)
}

// writeError answers in Connect's form, with the hint as a further key.
func writeError(w http.ResponseWriter, f *fault.Error) {
	code := connect.CodeOf(fault.Wire(f))
	status := map[fault.Kind]int{
		fault.Invalid: http.StatusBadRequest, fault.Denied: http.StatusForbidden, fault.NotFound: http.StatusNotFound,
		fault.Conflict: http.StatusConflict, fault.Unavailable: http.StatusServiceUnavailable, fault.Internal: http.StatusInternalServerError,
	}[f.Kind]

	switch f.Reason {
	case unauthenticated:
		w.Header().Set("WWW-Authenticate", "Bearer")
		code = connect.CodeUnauthenticated
		status = http.StatusUnauthorized
	case tooOften:
		w.Header().Set("Retry-After", "1")
		code = connect.CodeResourceExhausted
		status = http.StatusTooManyRequests
	case tooLarge:
		code = connect.CodeResourceExhausted
		status = http.StatusRequestEntityTooLarge
	case wrongMethod:
		w.Header().Set("Allow", http.MethodPost)
		status = http.StatusMethodNotAllowed
	}

	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"code": code.String(), "message": f.Message, "hint": f.Hint}) // a caller who has gone reads nothing
}
