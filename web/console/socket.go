package console

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"warren/node/fault"
)

// firstMessageTimeout is how long a page has to send its first message.
const firstMessageTimeout = 10 * time.Second

// serveWebSocket does what terminals, desktops and file panels have in common. It checks the Origin
// and subprotocol of a page's WebSocket, calls relay, and reports relay's error to the page.
func (s *Server) serveWebSocket(w http.ResponseWriter, r *http.Request, protocol string, relay func(context.Context, *websocket.Conn) error) {
	if origins := r.Header.Values("Origin"); len(origins) != 1 || !s.isOwnOrigin(r, origins[0]) {
		http.Error(w, "this comes from another page", http.StatusForbidden)
		return
	}

	s.handlers.Add(1)
	defer s.handlers.Done()

	// The Origin was checked above, so Accept may allow any.
	conn, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{protocol}, OriginPatterns: []string{"*"}})
	if err != nil {
		return // Accept has written the response
	}
	defer func() { _ = conn.CloseNow() }()

	if conn.Subprotocol() != protocol {
		_ = conn.Close(websocket.StatusPolicyViolation, "want the subprotocol "+protocol)
		return
	}

	ctx := r.Context()
	if isRemoteBrowser := s.passkeySignIns != nil; isRemoteBrowser {
		go keepAlive(ctx, conn) // ends with the request
	}
	err = relay(ctx, conn)
	if err == nil {
		_ = conn.Close(websocket.StatusNormalClosure, "")
		return
	}

	code := websocket.StatusNormalClosure // the error itself goes in a message
	if errors.Is(err, errInvalidBearer) {
		code = websocket.StatusPolicyViolation
		err = notSignedInError()
	}
	if errors.Is(err, errLeaseExpired) {
		code = websocket.StatusPolicyViolation
		err = signInExpiredError()
	}

	writeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()

	// Log the error, which gives it an ID. Unknown users have a separate rate limit in the log.
	isKnownUser := code == websocket.StatusNormalClosure
	message := encodeError(s.cfg.Local.Errors.Tell(ctx, r.URL.Path, isKnownUser, err))
	if conn.Write(writeCtx, websocket.MessageText, message) == nil && ctx.Err() == nil {
		_ = conn.Close(code, "")
	}
}

// readFirstMessage reads a page's first message, which must be text and arrive in time.
//
// Later reads must use the connection's own context. Cancelling a read closes the connection, which
// is still needed to tell the page why its session ended.
func readFirstMessage(ctx context.Context, conn *websocket.Conn) ([]byte, error) {
	conn.SetReadLimit(maxFirstMessage)
	readCtx, cancel := context.WithTimeout(ctx, firstMessageTimeout)
	defer cancel()

	kind, text, err := conn.Read(readCtx)
	if err != nil {
		return nil, fault.New(fault.Invalid, "nothing was asked for: %w", err)
	}
	if kind != websocket.MessageText {
		return nil, fault.New(fault.Invalid, "a page begins with what to open, in words")
	}
	return text, nil
}

// admitSession authenticates token and counts one more session in open, unless that would exceed
// limit. An invalid token is never counted. The returned lease limits the session to the token's
// lifetime, and the caller must release it.
func (s *Server) admitSession(ctx context.Context, token string, open *atomic.Int32, limit int32) (*lease, error) {
	claims, err := s.authenticate(ctx, token)
	if err != nil {
		return nil, err
	}

	if open.Add(1) > limit {
		open.Add(-1)
		// Try adds a hint, and Says a code by which the page translates the message.
		return nil, fault.New(fault.Unavailable, "%d are open on this machine, which is the maximum", limit).Try("close one").Says(fault.TooManyOpen, strconv.Itoa(int(limit)))
	}
	return s.newLease(claims, ownerOf(ctx), func() { open.Add(-1) }), nil
}

// authenticate verifies the bearer token of a first message, checks that its user may use the local
// API, and applies the rate limit.
func (s *Server) authenticate(ctx context.Context, token string) (tokenClaims, error) {
	claims, err := s.checkBearer(token, ownerOf(ctx))
	if err != nil {
		return claims, err
	}
	if err := s.cfg.Local.Admit(claims.uid); err != nil {
		return claims, err
	}
	if !s.authenticatedLimit.Allow() {
		return claims, tooManyRequestsError()
	}

	markAuthenticated(ctx)
	return claims, nil
}
