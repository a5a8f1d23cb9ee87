package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"

	"warren/internal/rpc"
	"warren/node/fault"
)

// Every request to the web console passes the checks in this file. The local console serves
// browsers on this machine. The outside console shares the checks, and serves browsers that reach
// the node's public name over HTTPS and sign in with a passkey.

const (
	// headerTimeout and bodyTimeout limit how long a request may take to arrive.
	headerTimeout = 5 * time.Second
	bodyTimeout   = 30 * time.Second
	// strangerTimeout limits a whole request from a stranger: a local user whom the node does not
	// know, on a connection that has not presented a bearer token.
	strangerTimeout = 10 * time.Second
	// maxBody limits the body of an API call and maxEnterBody the body of a token exchange, in
	// bytes.
	maxBody      = 4 << 20
	maxEnterBody = 1 << 10
)

const (
	enterPath    = "/console/enter"
	terminalPath = "/console/terminal"
	desktopPath  = "/console/desktop"
	filesPath    = "/console/files"
	downloadPath = "/console/download/" // followed by a secret
	viewerPath   = "/console/viewer/"   // followed by any word, so that no cache has the address
	manualPath   = "/docs/"             // a prefix
)

// ServeHTTP checks and routes every request to the local console. It implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.setSecurityHeaders(w.Header(), r)
	if !slices.Contains(s.hosts, r.Host) {
		http.Error(w, "this console answers to localhost only", http.StatusForbidden)
		return
	}

	if isStranger(r.Context()) {
		// Allow one request per connection, and do not wait for a client that does not read.
		w.Header().Set("Connection", "close")
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(strangerTimeout)) // fails only without a connection
	}

	// A path must match a route exactly. It is not found if it has escapes, a query or a different
	// case, or if it would need cleaning.
	serve, method := s.findRoute(r)
	serveRoute(w, r, serve, method)
}

// serveRoute calls serve if the request uses the given method. It responds with 404 if serve is
// nil.
func serveRoute(w http.ResponseWriter, r *http.Request, serve http.HandlerFunc, method string) {
	if serve == nil {
		http.Error(w, "there is nothing here", http.StatusNotFound)
		return
	}

	isHeadForGet := method == http.MethodGet && r.Method == http.MethodHead
	if r.Method != method && !isHeadForGet {
		w.Header().Set("Allow", method)
		http.Error(w, "this takes "+method+" only", http.StatusMethodNotAllowed)
		return
	}

	serve(w, r)
}

// setSecurityHeaders sets the headers that every response carries.
func (s *Server) setSecurityHeaders(h http.Header, r *http.Request) {
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Embedder-Policy", "require-corp")
	h.Set("Permissions-Policy", "camera=(), geolocation=(), microphone=(), payment=(), usb=()")
	h.Set("Cache-Control", "no-store")

	policy := "default-src 'none'; script-src 'self'" + s.importMapHash + "; style-src 'self'; img-src 'self' data: blob:; font-src 'self'; " +
		"frame-src 'self'; connect-src 'self'"
	if slices.Contains(s.hosts, r.Host) {
		policy += " ws://" + r.Host // not all browsers include this in 'self'
	}
	if isOutsideConsole := s.passkeySignIns != nil; isOutsideConsole {
		policy += " wss://" + r.Host
	}
	h.Set("Content-Security-Policy", policy+"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
}

// findRoute returns the handler for a request's path, or nil, and the method that it accepts.
func (s *Server) findRoute(r *http.Request) (serve http.HandlerFunc, method string) {
	path := r.URL.Path
	if r.RequestURI != path {
		return nil, ""
	}
	if path == "/" {
		return s.serveIndex, http.MethodGet
	}
	if p, ok := s.pages[path]; ok {
		return p.serve, http.MethodGet
	}
	if strings.HasPrefix(path, viewerPath) {
		return serveViewer, http.MethodGet
	}
	if strings.HasPrefix(path, manualPath) {
		return s.cfg.Manual.ServeHTTP, http.MethodGet
	}

	needsSetup := s.cfg.Local.Founding() // this machine is in no mesh yet
	switch {
	case path == enterPath:
		return s.requireSameOrigin(s.serveEnter), http.MethodPost
	case path == terminalPath && !needsSetup:
		return s.serveTerminal, http.MethodGet
	case path == desktopPath && !needsSetup:
		return s.serveDesktop, http.MethodGet
	case path == filesPath && !needsSetup:
		return s.serveFilePanel, http.MethodGet
	case strings.HasPrefix(path, downloadPath) && !needsSetup:
		return s.requireSameOrigin(s.serveDownload), http.MethodGet
	case needsSetup && s.setupProcedures[path]:
		return s.requireSameOrigin(s.requireBearer(s.setupAPI)), http.MethodPost
	case !needsSetup && slices.Contains(s.procedures(), path):
		return s.requireSameOrigin(s.requireBearer(s.api)), http.MethodPost
	}
	return nil, ""
}

// isOwnOrigin reports whether origin is this console's origin.
func (s *Server) isOwnOrigin(r *http.Request, origin string) bool {
	if isOutsideConsole := s.passkeySignIns != nil; isOutsideConsole {
		return origin == "https://"+r.Host
	}
	host, ok := strings.CutPrefix(origin, "http://")
	return ok && slices.Contains(s.hosts, host)
}

// requireSameOrigin rejects requests that another site's page makes the browser send. Clients that
// are not browsers send neither of the two headers, and pass.
func (s *Server) requireSameOrigin(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		origins := r.Header.Values("Origin")
		site := r.Header.Get("Sec-Fetch-Site")
		isOriginAllowed := len(origins) == 0 || (len(origins) == 1 && s.isOwnOrigin(r, origins[0]))
		isSiteAllowed := site == "" || site == "same-origin" || site == "none"
		if !isOriginAllowed || !isSiteAllowed {
			http.Error(w, "this comes from another page", http.StatusForbidden)
			return
		}
		next(w, r)
	}
}

// requireBearer passes an API call on to next if it has a valid bearer token. The call runs as the
// token's local user, and is cancelled when the token expires.
func (s *Server) requireBearer(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		claims, err := s.authenticateRequest(r)
		authenticated := err == nil
		if !s.checkRateLimit(w, r, authenticated) {
			return
		}

		if authenticated {
			err = s.cfg.Local.Admit(claims.uid) // the user may have lost access since signing in
		}
		if err != nil {
			s.writeError(w, r, err)
			return
		}

		// Lift the restrictions that ServeHTTP has put on a stranger.
		markAuthenticated(r.Context())
		if !isStranger(r.Context()) {
			w.Header().Del("Connection")
		}
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})

		if !s.bufferBody(w, r, maxBody, bodyTimeout) {
			return
		}
		_ = s.newLease(claims, ownerOf(r.Context()), nil).runUntilExpiry(r.Context(), func(ctx context.Context) error {
			next.ServeHTTP(w, r.WithContext(ctx))
			return nil
		})
	}
}

// notSignedInError returns the error for a missing, invalid or expired bearer token. It has a hint
// (Try), a reason for programs (Because), and a code for translation (Says).
func notSignedInError() error {
	return fault.New(fault.Denied, "this page is not signed in, or no longer").Try("warren console").Because("bearer").Says(fault.NotLetIn)
}

// writeError responds with err as a Connect service would. An invalid bearer token gets a
// different code than a missing permission, so that the page knows to ask for a new token.
func (s *Server) writeError(w http.ResponseWriter, r *http.Request, err error) {
	if errors.Is(err, errInvalidBearer) {
		s.writeErrorWithCode(w, r, connect.CodeUnauthenticated, notSignedInError())
		return
	}
	s.writeErrorWithCode(w, r, 0, err)
}

// writeErrorWithCode responds with err and code. If code is 0, it is derived from err's kind.
func (s *Server) writeErrorWithCode(w http.ResponseWriter, r *http.Request, code connect.Code, err error) {
	const isKnownUser = false
	loggedErr := s.cfg.Local.Errors.Tell(r.Context(), r.URL.Path, isKnownUser, err) // logs it, and adds an ID

	wire := fault.Wire(loggedErr)
	var c *connect.Error
	if code != 0 && errors.As(wire, &c) {
		wire = rpc.WithCode(c, code)
	}
	rpc.WriteError(w, r, wire)
}

// authenticateRequest verifies the bearer token in a request's Authorization header.
func (s *Server) authenticateRequest(r *http.Request) (tokenClaims, error) {
	values := r.Header.Values("Authorization")
	if len(values) != 1 {
		return tokenClaims{}, errInvalidBearer
	}
	text, ok := strings.CutPrefix(values[0], "Bearer ")
	if !ok {
		return tokenClaims{}, errInvalidBearer
	}
	return s.checkBearer(text, ownerOf(r.Context()))
}

// checkRateLimit reports whether a request is within its rate limit, and responds with an error if
// not. Requests without a valid token cannot use up the allowance of authenticated requests.
func (s *Server) checkRateLimit(w http.ResponseWriter, r *http.Request, authenticated bool) bool {
	if authenticated && s.authenticatedLimit.Allow() {
		return true
	}
	if !authenticated && s.anonymousLimits.Allow(ownerOf(r.Context())) {
		return true
	}

	w.Header().Set("Retry-After", "1")
	s.writeErrorWithCode(w, r, connect.CodeResourceExhausted, tooManyRequestsError())
	return false
}

func tooManyRequestsError() error {
	return fault.New(fault.Unavailable, "too many requests at once").Try("again in a moment").Says(fault.TooManyRequests)
}

// bufferBody reads a request's whole body into memory, so that no later step waits for the sender.
// If the body is too large or does not arrive in time, it responds with an error and returns false.
func (s *Server) bufferBody(w http.ResponseWriter, r *http.Request, limit int64, timeout time.Duration) bool {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(timeout)) // fails only without a connection
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	_ = control.SetReadDeadline(time.Time{})

	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		s.writeErrorWithCode(w, r, connect.CodeResourceExhausted, fault.New(fault.Invalid, "the request is over %d bytes", limit))
		return false
	case err != nil:
		s.writeError(w, r, fault.New(fault.Invalid, "the request did not come whole"))
		return false
	}

	r.Body = io.NopCloser(bytes.NewReader(data))
	r.ContentLength = int64(len(data))
	return true
}

// serveEnter exchanges a one-time token for a bearer token.
func (s *Server) serveEnter(w http.ResponseWriter, r *http.Request) {
	const authenticated = false
	if !s.checkRateLimit(w, r, authenticated) || !s.bufferBody(w, r, maxEnterBody, strangerTimeout) {
		return
	}

	var request struct {
		Token string `json:"token"`
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil || request.Token == "" {
		s.writeError(w, r, fault.New(fault.Invalid, `want {"token":"..."}`))
		return
	}

	bearer, expires, err := s.keys.redeemTicket(request.Token, ownerOf(r.Context()))
	if err != nil {
		s.writeErrorWithCode(w, r, connect.CodeUnauthenticated, err)
		return
	}

	markAuthenticated(r.Context())
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"bearer": bearer, "expires": expires.Unix()})
}
