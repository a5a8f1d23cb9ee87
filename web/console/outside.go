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

// outsideProcedures are all that a passkey lets a browser call.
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
		// The key.
		warrenv1connect.KeyServiceUnlockProcedure,
		// Quick support.
		browserv1connect.AssistServiceCreateProcedure,
		browserv1connect.AssistServiceListProcedure,
		browserv1connect.AssistServiceEndProcedure,
	}
}

const (
	onCallPath = "/console"
	// guestFolder has the files of the guest's page.
	guestFolder = "/assist/"
	// pingInterval keeps the ingress and phones' NATs from closing a quiet terminal.
	pingInterval = 25 * time.Second
)

// outside answers under the public name.
type outside struct {
	// console has bearers, rates and a count of terminals of its own, so that nobody outside can
	// use up those of the local console.
	console *Server
	files   map[string]http.HandlerFunc // by path
}

// Outside implements host.Console.
func (s *Server) Outside(signIns host.SignIns) http.Handler {
	o := &outside{files: map[string]http.HandlerFunc{}, console: &Server{
		cfg: s.cfg, signIns: signIns, api: s.api, sessions: s.sessions,
		// A phone must not get the proofs by which local terminals recognise this node.
		keys:  newKeyring(s.keys.seal("warren console outside v1\x00", nil), s.cfg.Now),
		known: rate.NewLimiter(knownRate, knownBurst),
		// Wrong bearers are not throttled, so that a phone that is signed out always gets status 401.
		others: &paces{limit: rate.Inf, of: map[int]*rate.Limiter{}},
	}}
	for path, p := range s.pages {
		o.files[path] = p.fromMemory()
	}
	return o
}

func (o *outside) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.console.secure(w.Header(), r)
	serve, method := o.route(r)
	dispatch(w, r, serve, method)
}

// route finds what a request names, and the method it takes. Pages ignore a query, which mail
// programs and messengers add to links.
func (o *outside) route(r *http.Request) (serve http.HandlerFunc, method string) {
	s := o.console
	path := r.URL.Path
	switch {
	case path == "/":
		return o.guestPage, http.MethodGet
	case path == "/icon.svg" || strings.HasPrefix(path, guestFolder+"assets/"):
		return o.files[path], http.MethodGet
	case slices.Contains(outsideProcedures(), r.RequestURI):
		return s.sameOrigin(s.call(s.api)), http.MethodPost
	case !s.signIns.Offered():
		return nil, ""
	case path == onCallPath:
		return o.files["/oncall.html"], http.MethodGet
	case path == onCallPath+"/":
		return http.RedirectHandler(onCallPath, http.StatusFound).ServeHTTP, http.MethodGet
	case strings.HasPrefix(path, "/assets/"):
		return o.files[path], http.MethodGet
	case r.RequestURI == terminalPath:
		return s.terminal, http.MethodGet
	}
	return nil, ""
}

// guestPage may use the camera and the screen. Since it shows what a stranger sends, it can neither
// turn text into markup, nor call a procedure, nor ask for a passkey.
func (o *outside) guestPage(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Permissions-Policy", "camera=(self), display-capture=(self), geolocation=(), microphone=(), publickey-credentials-get=()")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src wss://"+r.Host+guestFolder+
		"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'")
	dispatch(w, r, o.files[guestFolder+"index.html"], http.MethodGet)
}

// checkBearer reads a bearer that came over a connection of owner. The local console and the one
// outside accept only their own.
func (s *Server) checkBearer(bearer string, owner int) (pass, error) {
	if s.signIns == nil {
		return s.keys.check(bearer, owner)
	}
	in, ok := s.signIns.Check(bearer)
	if !ok {
		return pass{}, errBearer
	}
	return pass{uid: in.UID, expires: in.Expires, passkey: in.Passkey}, nil
}

// keepAlive pings a page until ctx ends, and drops the connection of one that does not answer.
func keepAlive(ctx context.Context, conn *websocket.Conn) {
	for retry.Pause(ctx, pingInterval) {
		waiting, cancel := context.WithTimeout(ctx, time.Minute)
		if conn.Ping(waiting) != nil {
			_ = conn.CloseNow()
		}
		cancel()
	}
}
