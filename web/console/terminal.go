package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/coder/websocket"

	warrenv1 "warren/api/warren/v1"
	"warren/node/fault"
	"warren/session/shell"
)

const (
	// terminalProtocol is the WebSocket's subprotocol.
	terminalProtocol = "warren.terminal.v1"
	// maxTerminals limits how many terminals are open at a time.
	maxTerminals = 64
	// maxUnackedInput limits the bytes that a page may send beyond what the device has
	// acknowledged.
	maxUnackedInput = 1 << 20
)

// serveTerminal serves the WebSocket of a terminal in the browser.
func (s *Server) serveTerminal(w http.ResponseWriter, r *http.Request) {
	s.serveWebSocket(w, r, terminalProtocol, s.relayTerminal)
}

// relayTerminal authenticates the page's first message, opens the shell session that it requests,
// and relays messages until one side ends the session.
func (s *Server) relayTerminal(ctx context.Context, conn *websocket.Conn) error {
	text, err := readFirstMessage(ctx, conn)
	if err != nil {
		return err
	}
	request, err := readTerminalRequest(text)
	if err != nil {
		return fault.New(fault.Invalid, "the request does not say what to open")
	}

	// The lease ends the session when the bearer token expires, unless the page renews the token.
	lease, err := s.admitSession(ctx, request.Bearer, &s.terminals, maxTerminals)
	if err != nil {
		return err
	}
	defer lease.release()

	// Prove to a page that reconnects that this is still the same node, and not another program
	// that has taken the port.
	if request.Challenge != "" {
		if err := conn.Write(ctx, websocket.MessageText, fmt.Appendf(nil, `{"proof":%q}`, s.keys.answerChallenge(request.Challenge))); err != nil {
			return err
		}
	}

	open := request.toShellOpen()
	// Fill in the default OS user. For a host in a gateway's LAN, the terminal asks for it instead.
	// A device behind a neighbour can only be asked once the path to it is open.
	if !s.cfg.Local.IsHost(open.GetDevice()) && open.GetVia() == "" {
		if open.User, err = lease.remoteUser(ctx, open.GetUser(), open.GetDevice(), shell.Verb); err != nil {
			return err
		}
	}

	sessions, err := s.sessions()
	if err != nil {
		return err
	}
	conn.SetReadLimit(maxMessage)
	return lease.runUntilExpiry(ctx, func(leaseCtx context.Context) error {
		return sessions.Shell(leaseCtx, &webTerminal{ctx: ctx, conn: conn, open: open, lease: lease})
	})
}

// webTerminal adapts a page's WebSocket to host.Program, the client end of a shell session.
type webTerminal struct {
	ctx  context.Context //nolint:containedctx // Program has none: the connection's, for as long as the handler runs
	conn *websocket.Conn
	open *warrenv1.ShellOpen // nil once Receive has returned it
	*lease

	outputSent    atomic.Uint64 // bytes of output sent
	inputReceived uint64        // bytes of input received
	inputAcked    atomic.Uint64 // bytes of input that the device has acknowledged
}

// Receive returns first the request to open the terminal, and then the page's input: keystrokes
// from binary messages, and controls such as a resize from text messages.
func (t *webTerminal) Receive() (*warrenv1.ShellInput, error) {
	if open := t.open; open != nil {
		t.open = nil
		return &warrenv1.ShellInput{Input: &warrenv1.ShellInput_Open{Open: open}}, nil
	}

	for {
		kind, data, err := t.conn.Read(t.ctx)
		if err != nil {
			return nil, err
		}

		if kind == websocket.MessageText {
			in, bearer, err := readControl(data)
			if bearer != "" {
				t.renew(bearer)
				continue
			}
			if err == nil && in.GetAcked() > t.outputSent.Load() {
				err = fmt.Errorf("acknowledges what was not sent: %w", errInvalidMessage)
			}
			return in, err
		}

		if len(data) == 0 {
			continue
		}
		t.inputReceived += uint64(len(data))
		if t.inputReceived-t.inputAcked.Load() > maxUnackedInput {
			return nil, errors.New("the page does not wait for its input to be taken")
		}
		return &warrenv1.ShellInput{Input: &warrenv1.ShellInput_Stdin{Stdin: data}}, nil
	}
}

// Send passes output to the page, and updates the counts that Receive checks for flow control.
func (t *webTerminal) Send(out *warrenv1.ShellOutput) error {
	data, binary, err := encodeOutput(out)
	if err != nil {
		return err
	}

	kind := websocket.MessageText
	if binary {
		kind = websocket.MessageBinary
		t.outputSent.Add(uint64(len(data)))
	}
	if a, ok := out.GetOutput().(*warrenv1.ShellOutput_Acked); ok {
		t.inputAcked.Store(a.Acked)
	}
	return t.conn.Write(t.ctx, kind, data)
}
