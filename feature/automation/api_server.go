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

// These values of fault.Error.Reason each have an HTTP status of their own (see writeError).
const (
	reasonUnauthenticated = "unauthenticated"
	reasonRateLimited     = "too-often"
	reasonTooLarge        = "too-large"
	reasonWrongMethod     = "wrong-method"
)

// maxConcurrentCalls limits how many calls are served at a time, and so their memory. Other calls
// wait.
const maxConcurrentCalls = 8

// apiServer serves the HTTP API: the published calls, their OpenAPI file, and the MCP server for AI
// assistants.
type apiServer struct {
	*feature
	// callSlots is a semaphore with maxConcurrentCalls slots.
	callSlots chan struct{}
	// mcpHandler builds the MCP server on first use.
	mcpHandler func() http.Handler
}

func newAPIServer(f *feature) *apiServer {
	mcpHandler := sync.OnceValue(func() http.Handler { return assistant.Handler(f.localServices, f.machine.Version) })
	return &apiServer{feature: f, callSlots: make(chan struct{}, maxConcurrentCalls), mcpHandler: mcpHandler}
}

// serve accepts connections until ctx ends.
func (s *apiServer) serve(ctx context.Context, listener net.Listener) error {
	server := &http.Server{
		Handler: s, MaxHeaderBytes: 16 << 10, ReadTimeout: 30 * time.Second, WriteTimeout: 2 * time.Minute, IdleTimeout: 2 * time.Minute,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(s.machine.Log.Handler(), slog.LevelDebug),
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() }) // Serve reports any failure
	defer stop()

	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if err := s.serveRequest(w, r); err != nil {
		writeError(w, fault.Of(err))
	}
}

// serveRequest checks a request and answers it. If it returns an error, it has written nothing to
// w.
func (s *apiServer) serveRequest(w http.ResponseWriter, r *http.Request) error {
	if err := checkNotFromBrowser(r); err != nil {
		return err
	}
	if r.URL.Path == "/openapi.json" {
		_, _ = io.WriteString(w, calls.OpenAPI) // fails only if the caller has gone
		return nil
	}

	ctx, err := s.authenticateToken(r)
	if err != nil {
		return err
	}

	// The path is either a published call or /mcp.
	call, isPublished := calls.Find(r.URL.Path)
	switch {
	case !isPublished && r.URL.Path != "/mcp":
		return fault.New(fault.NotFound, "the API has no call %.100q", r.URL.Path).Try("one of those in /openapi.json")
	case r.Method != http.MethodPost:
		return fault.New(fault.Invalid, "every call is a POST").Because(reasonWrongMethod).Try("curl -d '{}'")
	case r.URL.RawQuery != "":
		return fault.New(fault.Invalid, "a call takes nothing in its URL").Try("keys in its JSON body")
	}

	body, err := readBody(w, r)
	if err != nil {
		return err
	}
	// From here on, a path that is not a published call is /mcp.
	if !isPublished {
		if err := calls.CheckNoBatch(body); err != nil {
			return err
		}
	}

	select {
	case s.callSlots <- struct{}{}:
		defer func() { <-s.callSlots }()
	case <-ctx.Done():
		return ctx.Err()
	}

	if !isPublished {
		r = r.WithContext(ctx)
		r.Body = io.NopCloser(bytes.NewReader(body))
		s.mcpHandler().ServeHTTP(w, r)
		return nil
	}

	answer, err := call.Answer(ctx, s.localServices, body)
	if err == nil {
		_, _ = w.Write(answer) // fails only if the caller has gone
	}
	return err
}

// checkNotFromBrowser refuses a request that a web page could have made a browser on this machine
// send. Such a request has an Origin header, or a host name other than localhost.
func checkNotFromBrowser(r *http.Request) error {
	host := (&url.URL{Host: r.Host}).Hostname()
	if !strings.EqualFold(host, "localhost") && !net.ParseIP(host).IsLoopback() {
		return fault.New(fault.Denied, "the API does not answer under the name %.100q", host).Try("localhost, and have a proxy send that as the header Host")
	}
	if len(r.Header.Values("Origin")) > 0 {
		return fault.New(fault.Denied, "the API does not answer web pages").Try("a call from a server or a script, without the header Origin")
	}
	return nil
}

// authenticateToken checks the request's bearer token, and returns the request's context with the
// service account as its caller.
func (s *apiServer) authenticateToken(r *http.Request) (context.Context, error) {
	scheme, secret, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		secret = ""
	}
	if err := s.tokens.authoriseCall(strings.TrimSpace(secret), time.Now()); err != nil {
		return nil, err
	}
	if err := s.checkServiceAccount(); err != nil {
		return nil, err
	}

	key, err := s.machine.Files.Technician()
	if err != nil {
		return nil, err
	}
	ctx := caller.As(r.Context(), key.UID)
	if _, err := s.caller.Who(ctx); err != nil { // the service account is revoked or has expired
		return nil, fault.Of(err).Because(reasonUnauthenticated)
	}
	return ctx, nil
}

// readBody reads the request's body, and refuses one that is too large or nested too deeply.
func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	errTooLarge := fault.New(fault.Invalid, "a call may have at most %d KiB", calls.MaxBody>>10).Because(reasonTooLarge).Try("a smaller one")
	if r.ContentLength > calls.MaxBody {
		return nil, errTooLarge
	}

	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, calls.MaxBody))
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		return nil, errTooLarge
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "the body did not arrive: %w", err).Try("again")
	}
	return body, calls.CheckNesting(body)
}

// writeError writes an error as JSON in the format of the Connect protocol, with the additional key
// "hint".
func writeError(w http.ResponseWriter, f *fault.Error) {
	code := connect.CodeOf(fault.Wire(f))
	status := map[fault.Kind]int{
		fault.Invalid: http.StatusBadRequest, fault.Denied: http.StatusForbidden, fault.NotFound: http.StatusNotFound,
		fault.Conflict: http.StatusConflict, fault.Unavailable: http.StatusServiceUnavailable, fault.Internal: http.StatusInternalServerError,
	}[f.Kind]

	switch f.Reason {
	case reasonUnauthenticated:
		w.Header().Set("WWW-Authenticate", "Bearer")
		code = connect.CodeUnauthenticated
		status = http.StatusUnauthorized
	case reasonRateLimited:
		w.Header().Set("Retry-After", "1")
		code = connect.CodeResourceExhausted
		status = http.StatusTooManyRequests
	case reasonTooLarge:
		code = connect.CodeResourceExhausted
		status = http.StatusRequestEntityTooLarge
	case reasonWrongMethod:
		w.Header().Set("Allow", http.MethodPost)
		status = http.StatusMethodNotAllowed
	}

	w.WriteHeader(status)
	// Writing fails only if the caller has gone.
	_ = json.NewEncoder(w).Encode(map[string]string{"code": code.String(), "message": f.Message, "hint": f.Hint})
}
