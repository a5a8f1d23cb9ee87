package console

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"

	"warren/node/client"
	"warren/node/fault"
	"warren/session"
	"warren/session/files"
	"warren/web/console/remotefs"
)

const (
	// filesProtocol is the WebSocket's subprotocol.
	filesProtocol = "warren.files.v1"
	// maxPanels limits the open file panels, and maxRequests the concurrent requests of one panel.
	maxPanels   = 16
	maxRequests = 64
	// sftpStartTimeout is how long a device has to start SFTP.
	sftpStartTimeout = 30 * time.Second
	// cleanupTimeout is how long a session may outlive its page, to remove unfinished uploads.
	cleanupTimeout = 5 * time.Second
)

// serveFilePanel serves the WebSocket of a file panel, the console's file browser. It opens one
// SFTP session with a device, which lasts as long as the WebSocket.
func (s *Server) serveFilePanel(w http.ResponseWriter, r *http.Request) {
	s.serveWebSocket(w, r, filesProtocol, s.relayFiles)
}

func (s *Server) relayFiles(ctx context.Context, conn *websocket.Conn) error {
	text, err := readFirstMessage(ctx, conn)
	if err != nil {
		return err
	}

	var first struct {
		Bearer string
		Open   struct{ Device, User string }
	}
	if readShortJSON(text, &first) != nil || first.Open.Device == "" || anyTooLong(first.Bearer, first.Open.Device, first.Open.User) {
		return fault.New(fault.Invalid, "the request does not say what to open")
	}

	// The lease ends the session when the bearer token expires, unless the page renews the token.
	lease, err := s.admitSession(ctx, first.Bearer, &s.panels, maxPanels)
	if err != nil {
		return err
	}
	defer lease.release()

	user, err := lease.remoteUser(ctx, first.Open.User, first.Open.Device, files.Verb)
	if err != nil {
		return err
	}

	conn.SetReadLimit(maxFileRequest)
	p := &panel{lease: lease, conn: conn, running: map[uint64]context.CancelFunc{}}
	return lease.runUntilExpiry(ctx, func(leaseCtx context.Context) error {
		leaseCtx, stop := context.WithCancelCause(leaseCtx)
		defer stop(nil)

		requests := make(chan fileRequest)
		s.handlers.Go(func() { stop(p.readRequests(ctx, leaseCtx.Done(), requests)) }) // ends when conn is closed
		return p.run(leaseCtx, requests, client.SessionRequest{
			Device: first.Open.Device, Verb: files.Verb, User: user, Payload: files.SFTPRequest(), Detail: "file panel",
		})
	})
}

// panel is one page's connection to a device's files.
type panel struct {
	*lease
	conn     *websocket.Conn
	fs       *remotefs.FS
	sendJSON func(message any) // sends a message to the page

	mu      sync.Mutex
	running map[uint64]context.CancelFunc // by request ID
}

// readRequests forwards the page's requests until it disconnects or sends an invalid message.
func (p *panel) readRequests(ctx context.Context, done <-chan struct{}, requests chan<- fileRequest) error {
	for {
		_, data, err := p.conn.Read(ctx)
		if err != nil {
			return context.Canceled // the page has gone, which is a normal end
		}
		r, err := readFileRequest(data)
		if err != nil {
			return fault.New(fault.Invalid, "%w", err)
		}

		select {
		case requests <- r:
		case <-done:
			return nil
		}
	}
}

// run opens the session and serves requests until the session or ctx ends.
func (p *panel) run(ctx context.Context, requests <-chan fileRequest, sessionRequest client.SessionRequest) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	// The session outlives ctx, to remove unfinished uploads. So does a write in progress, because
	// cancelling it would close the WebSocket before the page learns why the session ended.
	sessionCtx, hangUp := withGracePeriod(ctx, cleanupTimeout)
	defer hangUp()
	writeCtx, stopWriting := withGracePeriod(ctx, time.Second)
	defer stopWriting()

	p.sendJSON = func(message any) {
		if text, err := json.Marshal(message); err != nil {
			stop(err)
		} else if ctx.Err() == nil {
			_ = p.conn.Write(writeCtx, websocket.MessageText, text) // readRequests notices a disconnect
		}
	}

	sessions, err := p.server.sessions()
	if err != nil {
		return err
	}
	stream, err := sessions.OpenSession(sessionCtx, sessionRequest)
	if err != nil {
		return err
	}

	startTimer := time.AfterFunc(sftpStartTimeout, hangUp)
	p.fs, err = remotefs.New(session.Bytes(sessionCtx, stream))
	startTimer.Stop()
	if err != nil {
		return err
	}

	var watching, working sync.WaitGroup
	watching.Go(func() { stop(p.fs.Wait()) })
	p.sendJSON(map[string]any{"opened": map[string]any{"user": sessionRequest.User, "home": p.fs.Home()}})
	for ctx.Err() == nil {
		select {
		case r := <-requests:
			p.startRequest(ctx, r, &working)
		case <-ctx.Done():
		}
	}

	working.Wait()
	_ = p.fs.Close()
	watching.Wait()
	if cause := context.Cause(ctx); cause != context.Canceled { //nolint:errorlint // a fault that wraps it must reach the page
		return cause
	}
	return nil
}

// withGracePeriod returns a context that ends the given duration after ctx does.
func withGracePeriod(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })
	return longer, cancel
}

// startRequest handles "renew" and "cancel" at once, and runs any other request in a goroutine. It
// refuses a request if too many are running or if the ID is in use.
func (p *panel) startRequest(ctx context.Context, r fileRequest, working *sync.WaitGroup) {
	p.mu.Lock()
	cancel := p.running[r.ID]
	busy := len(p.running) >= maxRequests
	p.mu.Unlock()

	switch {
	case r.Op == "renew":
		p.renew(r.Bearer)
	case r.Op == "cancel":
		if cancel != nil {
			cancel()
		}
	case busy || cancel != nil:
		p.sendResponse(ctx, r, nil, tooManyRequestsError())
	default:
		ctx, cancel := context.WithCancel(ctx)
		p.mu.Lock()
		p.running[r.ID] = cancel
		p.mu.Unlock()

		working.Go(func() {
			defer cancel()
			result, err := p.executeRequest(ctx, r)
			p.sendResponse(ctx, r, result, err)

			p.mu.Lock()
			defer p.mu.Unlock()
			delete(p.running, r.ID)
		})
	}
}

func (p *panel) sendResponse(ctx context.Context, r fileRequest, result any, err error) {
	if err != nil {
		const isKnownUser = true
		loggedErr := p.server.cfg.Local.Errors.Tell(ctx, filesPath, isKnownUser, err) // logs it, and adds an ID
		p.sendJSON(map[string]any{"id": r.ID, "error": errorFields(loggedErr)})
		return
	}
	p.sendJSON(map[string]any{"id": r.ID, "result": result})
}
