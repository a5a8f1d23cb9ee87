package console

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/coder/websocket"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/encoding/protojson"

	warrenv1 "warren/api/warren/v1"
	"warren/node/fault"
	"warren/node/host"
	"warren/session"
	"warren/session/screen"
)

const (
	// desktopProtocol is the WebSocket's subprotocol.
	desktopProtocol = "warren.desktop.v1"
	// maxDesktops limits how many desktop sessions are open at a time.
	maxDesktops = 16
)

// The first byte of a binary message gives its kind.
const (
	kindInput = 0x11 // input from the page, which is forwarded without further inspection
	kindEvent = 0x01 // an event from the device
)

// serveDesktop serves the WebSocket of a remote desktop. It opens a session with a device's screen
// and relays messages between the page and the device until one side ends the session.
func (s *Server) serveDesktop(w http.ResponseWriter, r *http.Request) {
	s.serveWebSocket(w, r, desktopProtocol, s.relayDesktop)
}

func (s *Server) relayDesktop(ctx context.Context, conn *websocket.Conn) error {
	text, err := readFirstMessage(ctx, conn)
	if err != nil {
		return err
	}
	request, err := readDesktopRequest(text)
	if err != nil {
		return fault.New(fault.Invalid, "the request does not say what to open")
	}

	// The lease ends the session when the bearer token expires, unless the page renews the token.
	lease, err := s.admitSession(ctx, request.Bearer, &s.desktops, maxDesktops)
	if err != nil {
		return err
	}
	defer lease.release()

	sessions, err := s.sessions()
	if err != nil {
		return err
	}

	conn.SetReadLimit(session.MaxMessage)
	return lease.runUntilExpiry(ctx, func(leaseCtx context.Context) error {
		return sessions.Desktop(leaseCtx, request.toDesktopOpen(), newViewer(ctx, conn, lease))
	})
}

// desktopRequest is the page's first message, which authenticates it and says what to open.
type desktopRequest struct {
	Bearer string `json:"bearer"`
	Open   struct {
		Device    string `json:"device"`
		Verb      string `json:"verb"`
		Display   string `json:"display"`
		Monitor   uint32 `json:"monitor"`
		MaxWidth  uint32 `json:"maxWidth"`
		MaxHeight uint32 `json:"maxHeight"`
		Resize    bool   `json:"resize"`
		Virtual   bool   `json:"virtual"`
		Reason    string `json:"reason"`
	} `json:"open"`
}

func readDesktopRequest(text []byte) (desktopRequest, error) {
	var m desktopRequest
	if err := readShortJSON(text, &m); err != nil {
		return m, err
	}

	if anyTooLong(m.Bearer, m.Open.Device, m.Open.Display) || m.Bearer == "" || m.Open.Device == "" {
		return m, errInvalidMessage
	}

	isKnownVerb := m.Open.Verb == "view" || m.Open.Verb == "control"
	if !isKnownVerb || len(m.Open.Reason) > session.MaxReason {
		return m, errInvalidMessage
	}
	return m, nil
}

func (m desktopRequest) toDesktopOpen() host.DesktopOpen {
	return host.DesktopOpen{
		Device: m.Open.Device, Verb: m.Open.Verb, Reason: m.Open.Reason,
		Screen: &warrenv1.ScreenRequest{
			Display: m.Open.Display, Monitor: m.Open.Monitor,
			MaxWidth: min(m.Open.MaxWidth, maxPixels), MaxHeight: min(m.Open.MaxHeight, maxPixels),
			Resize: m.Open.Resize, Virtual: m.Open.Virtual,
		},
	}
}

// maxPixels bounds the width and height that are passed on.
const maxPixels = 16_384

// viewer adapts the WebSocket of a page that shows a desktop to host.Viewer.
type viewer struct {
	ctx    context.Context //nolint:containedctx // Viewer has none: the connection's, for as long as the handler runs
	conn   *websocket.Conn
	joiner screen.Joiner // reassembles messages that the device sends in parts
	events *rate.Limiter
	frames *rate.Limiter
	*lease
}

// Rate limits on a device's messages to a page, per second and as a burst. They are several times
// what warren itself sends. A device that sends more has to wait, so the page stays responsive.
const (
	eventRate, eventBurst = 100, 200
	frameRate, frameBurst = 1000, 1000
)

func newViewer(ctx context.Context, conn *websocket.Conn, l *lease) *viewer {
	return &viewer{ctx: ctx, conn: conn, lease: l, events: rate.NewLimiter(eventRate, eventBurst), frames: rate.NewLimiter(frameRate, frameBurst)}
}

// waitForRateLimit blocks until a message from the device may be sent to the page. The later parts
// of a clipboard transfer are exempt, because the length of the transfer already bounds them.
func (v *viewer) waitForRateLimit(message []byte) error {
	if message[0] != kindEvent {
		return v.frames.Wait(v.ctx)
	}
	if continuesClipboard := v.joiner.Later(); continuesClipboard {
		return nil
	}
	return v.events.Wait(v.ctx)
}

// Receive returns the page's next input for the device. It handles token renewals on the way.
func (v *viewer) Receive() ([]byte, error) {
	for {
		kind, data, err := v.conn.Read(v.ctx)
		if err != nil {
			return nil, err
		}

		if kind == websocket.MessageText {
			bearer, err := readTokenRenewal(data)
			if err != nil {
				return nil, fmt.Errorf("the page: %w", err)
			}
			v.renew(bearer)
			continue
		}

		if len(data) < 2 || data[0] != kindInput {
			return nil, fmt.Errorf("the page: %w", errInvalidMessage)
		}
		return data, nil
	}
}

// readTokenRenewal parses a message with a new bearer token, which extends the session.
func readTokenRenewal(text []byte) (string, error) {
	var m struct {
		Bearer string `json:"bearer"`
	}
	if err := readShortJSON(text, &m); err != nil {
		return "", err
	}

	if m.Bearer == "" || anyTooLong(m.Bearer) {
		return "", errInvalidMessage
	}
	return m.Bearer, nil
}

// Opened sends the page the session's ID and its network path to the device.
func (v *viewer) Opened(id string, path *warrenv1.Path) error {
	text, err := protojson.Marshal(path)
	if err != nil {
		return fmt.Errorf("encode path: %w", err)
	}
	return v.sendJSON(map[string]any{"opened": map[string]any{"session": id, "path": json.RawMessage(text)}})
}

// Moved tells the page that the session has taken another network path.
func (v *viewer) Moved(path *warrenv1.Path) error {
	text, err := protojson.Marshal(path)
	if err != nil {
		return fmt.Errorf("encode path: %w", err)
	}
	return v.sendJSON(map[string]any{"path": json.RawMessage(text)})
}

func (v *viewer) sendJSON(message any) error {
	text, err := json.Marshal(message)
	if err != nil {
		return err
	}
	return v.conn.Write(v.ctx, websocket.MessageText, text)
}

// Send passes a message from the device to the page, once all its parts have arrived.
func (v *viewer) Send(message []byte) error {
	whole, err := v.joiner.Add(message)
	if err != nil {
		return fault.New(fault.Unavailable, "the device sends what no desktop sends: %w", err)
	}
	if whole == nil {
		return nil
	}

	if err := v.waitForRateLimit(whole); err != nil {
		return err
	}
	return v.conn.Write(v.ctx, websocket.MessageBinary, whole)
}

// Leave disconnects the page, which makes all blocked calls fail.
func (v *viewer) Leave() { _ = v.conn.CloseNow() }
