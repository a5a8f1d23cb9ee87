package console

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/time/rate"

	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/api/warren/browser/v1/browserv1connect"
	"warren/api/warren/customer/v1/customerv1connect"
	"warren/api/warren/desk/v1/deskv1connect"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/api/warren/gateway/v1/gatewayv1connect"
	"warren/api/warren/v1/warrenv1connect"
	"warren/internal/retry"
	"warren/node/host"
)

// A technician's node can have a public name, under which browsers on the internet reach it through
// an ingress, a machine that passes their connections on. This file serves that name. Anybody gets
// the page for quick support, where a guest shares a screen or camera. The technician gets a small
// on-call console for a phone, after signing in with a passkey.

// outsideProcedures returns the only procedures that a browser may call under the node's public
// name, after signing in with a passkey.
func outsideProcedures() []string {
	return []string{
		// Reading.
		warrenv1connect.ConsoleServiceWhoamiProcedure,
		warrenv1connect.ConsoleServiceWatchProcedure,
		warrenv1connect.NodeServiceDevicesProcedure,
		warrenv1connect.NodeServiceTechniciansProcedure,
		warrenv1connect.MeaningServiceMineProcedure,
		fleetv1connect.SearchServiceSearchProcedure,
		fleetv1connect.AlertServiceListProcedure,
		fleetv1connect.SilenceServiceListProcedure,
		agentlessv1connect.SourceServiceKindsProcedure,
		agentlessv1connect.SourceServiceListProcedure,
		customerv1connect.CustomerServiceListProcedure,
		gatewayv1connect.SiteServiceListProcedure,
		// Acknowledging and silencing, and undoing that.
		fleetv1connect.SilenceServiceAcknowledgeProcedure,
		fleetv1connect.SilenceServiceSilenceProcedure,
		fleetv1connect.SilenceServiceEndProcedure,
		// Tickets.
		deskv1connect.DeskServiceListProcedure,
		deskv1connect.DeskServiceGetProcedure,
		deskv1connect.DeskServiceWriteProcedure,
		// Terminals.
		warrenv1connect.UserServiceListProcedure,
		warrenv1connect.TerminalServiceListProcedure,
		warrenv1connect.TerminalServiceEndProcedure,
		warrenv1connect.RescueServiceFindNeighbourProcedure,
		// Unlocking the technician's key.
		warrenv1connect.KeyServiceUnlockProcedure,
		// Quick support.
		browserv1connect.AssistServiceCreateProcedure,
		browserv1connect.AssistServiceListProcedure,
		browserv1connect.AssistServiceEndProcedure,
	}
}

const (
	onCallPath = "/console"
	// guestFolder has the files of the page for a guest who gets quick support.
	guestFolder = "/assist/"
	// pingInterval keeps the ingress and phones' NATs from closing a quiet terminal.
	pingInterval = 25 * time.Second
)

// outsideHandler serves the reduced console that is reachable under the node's public name.
type outsideHandler struct {
	// console has its own bearer tokens, rate limits and count of terminals, so that nobody outside
	// can use up the local console's limits.
	console *Server
	files   map[string]http.HandlerFunc // by path
}

// Outside returns the handler for the node's public name. signIns verifies its bearer tokens.
func (s *Server) Outside(signIns host.SignIns) http.Handler {
	o := &outsideHandler{files: map[string]http.HandlerFunc{}, console: &Server{
		cfg: s.cfg, passkeySignIns: signIns, api: s.api, sessions: s.sessions,
		// Derive another key, so that a phone cannot get the responses to challenges by which local
		// terminals recognise this node.
		keys:               newKeyring(s.keys.computeMAC("warren console outside v1\x00", nil), s.cfg.Now),
		authenticatedLimit: rate.NewLimiter(authenticatedRate, authenticatedBurst),
		// anonymousLimits is not set, so that a signed-out phone always gets status 401.
	}}

	for path, p := range s.pages {
		o.files[path] = p.cachingHandler()
	}
	return o
}

func (o *outsideHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.console.setSecurityHeaders(w.Header(), r)
	serve, method := o.findRoute(r)
	serveRoute(w, r, serve, method)
}

// findRoute returns the handler for a request's path, or nil, and the method that it accepts. Pages
// ignore a query, because mail programs and messengers add one to links.
func (o *outsideHandler) findRoute(r *http.Request) (serve http.HandlerFunc, method string) {
	s := o.console
	path := r.URL.Path

	switch {
	case path == "/":
		return o.guestPage, http.MethodGet
	case path == "/icon.svg" || strings.HasPrefix(path, guestFolder+"assets/"):
		return o.files[path], http.MethodGet
	case slices.Contains(outsideProcedures(), r.RequestURI):
		return s.requireSameOrigin(s.requireBearer(s.api)), http.MethodPost
	case !s.passkeySignIns.Offered(): // nobody could sign in or pair a passkey, so hide the on-call console
		return nil, ""
	case path == onCallPath:
		return o.files["/oncall.html"], http.MethodGet
	case path == onCallPath+"/":
		return http.RedirectHandler(onCallPath, http.StatusFound).ServeHTTP, http.MethodGet
	case strings.HasPrefix(path, "/assets/"):
		return o.files[path], http.MethodGet
	case r.RequestURI == terminalPath:
		return s.serveTerminal, http.MethodGet
	}
	return nil, ""
}

// guestPage serves the quick-support page, which may use the camera and capture the screen. Because
// the page shows content from an untrusted peer, its policy forbids it to turn text into markup, to
// call a procedure or to ask for a passkey.
func (o *outsideHandler) guestPage(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Permissions-Policy", "camera=(self), display-capture=(self), geolocation=(), microphone=(), publickey-credentials-get=()")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src wss://"+r.Host+guestFolder+
		"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'")
	serveRoute(w, r, o.files[guestFolder+"index.html"], http.MethodGet)
}

// checkBearer verifies a bearer token that arrived over a connection from the local user owner. The
// local console and the outside console each accept only their own tokens.
func (s *Server) checkBearer(bearer string, owner int) (tokenClaims, error) {
	if isLocalConsole := s.passkeySignIns == nil; isLocalConsole {
		return s.keys.verifyBearer(bearer, owner)
	}

	signIn, ok := s.passkeySignIns.Check(bearer)
	if !ok {
		return tokenClaims{}, errInvalidBearer
	}
	return tokenClaims{uid: signIn.UID, expires: signIn.Expires, passkey: signIn.Passkey}, nil
}

// keepAlive pings a page until ctx ends, and closes the connection if the page does not respond.
func keepAlive(ctx context.Context, conn *websocket.Conn) {
	for retry.Pause(ctx, pingInterval) {
		pingCtx, cancel := context.WithTimeout(ctx, time.Minute)
		if conn.Ping(pingCtx) != nil {
			_ = conn.CloseNow()
		}
		cancel()
	}
}
