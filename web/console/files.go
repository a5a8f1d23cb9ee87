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
	// maxPanels bounds how many are open at a time, maxRequests what one has under way.
	maxPanels   = 16
	maxRequests = 64
	// greetTime is how long a device has to start SFTP.
	greetTime = 30 * time.Second
	// cleanupTime is how long a session may outlive its page, to remove unfinished uploads.
	cleanupTime = 5 * time.Second
)

// filePanel answers a page's WebSocket with one files session, which lasts as long as it does.
func (s *Server) filePanel(w http.ResponseWriter, r *http.Request) {
	s.socket(w, r, filesProtocol, s.carryFiles)
}

func (s *Server) carryFiles(ctx context.Context, conn *websocket.Conn) error {
	text, err := begin(ctx, conn)
	if err != nil {
		return err
	}
	var m struct {
		Bearer string
		Open   struct{ Device, User string }
	}
	if readShort(text, &m) != nil || m.Open.Device == "" || tooLong(m.Bearer, m.Open.Device, m.Open.User) {
		return fault.New(fault.Invalid, "the request does not say what to open")
	}
	lease, err := s.admit(ctx, m.Bearer, &s.panels, maxPanels)
	if err != nil {
		return err
	}
	defer lease.end()
	user, err := lease.user(ctx, m.Open.User, m.Open.Device, files.Verb)
	if err != nil {
		return err
	}
	conn.SetReadLimit(maxFileRequest)
	p := &panel{lease: lease, conn: conn, running: map[uint64]context.CancelFunc{}}
	return lease.during(ctx, func(bounded context.Context) error {
		bounded, stop := context.WithCancelCause(bounded)
		defer stop(nil)
		requests := make(chan fileRequest)
		s.open.Go(func() { stop(p.read(ctx, bounded.Done(), requests)) }) // ends when conn is closed
		return p.run(bounded, requests, client.SessionRequest{
			Device: m.Open.Device, Verb: files.Verb, User: user, Payload: files.SFTPRequest(), Detail: "file panel",
		})
	})
}

// panel is one page's connection to a device's files.
type panel struct {
	*lease
	conn *websocket.Conn
	fs   *remotefs.FS
	say  func(message any)

	mu      sync.Mutex
	running map[uint64]context.CancelFunc // by request
}

// read passes on requests until the page has gone, or sends something else.
func (p *panel) read(ctx context.Context, done <-chan struct{}, requests chan<- fileRequest) error {
	for {
		_, data, err := p.conn.Read(ctx)
		if err != nil {
			return context.Canceled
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

// run opens the session and answers requests until it or ctx ends.
func (p *panel) run(ctx context.Context, requests <-chan fileRequest, ask client.SessionRequest) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	lasting, hangUp := outlast(ctx, cleanupTime)
	defer hangUp()
	writing, stopWriting := outlast(ctx, time.Second)
	defer stopWriting()
	p.say = func(message any) {
		if text, err := json.Marshal(message); err != nil {
			stop(err)
		} else if ctx.Err() == nil {
			_ = p.conn.Write(writing, websocket.MessageText, text) // read notices a page that has gone
		}
	}
	sessions, err := p.server.sessions()
	if err != nil {
		return err
	}
	stream, err := sessions.OpenSession(lasting, ask)
	if err != nil {
		return err
	}
	silent := time.AfterFunc(greetTime, hangUp)
	p.fs, err = remotefs.New(session.Bytes(lasting, stream))
	silent.Stop()
	if err != nil {
		return err
	}
	var watching, working sync.WaitGroup
	watching.Go(func() { stop(p.fs.Wait()) })
	p.say(map[string]any{"opened": map[string]any{"user": ask.User, "home": p.fs.Home()}})
	for ctx.Err() == nil {
		select {
		case r := <-requests:
			p.start(ctx, r, &working)
		case <-ctx.Done():
		}
	}
	working.Wait()
	_ = p.fs.Close()
	watching.Wait()
	if cause := context.Cause(ctx); cause != context.Canceled { //nolint:errorlint // a fault that wraps it is news to the page
		return cause
	}
	return nil
}

// outlast returns a context that ends a while after ctx.
func outlast(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, func() { time.AfterFunc(by, cancel) })
	return longer, cancel
}

// start answers a request beside the others.
func (p *panel) start(ctx context.Context, r fileRequest, working *sync.WaitGroup) {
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
		p.reply(ctx, r, nil, tooMany())
	default:
		ctx, cancel := context.WithCancel(ctx)
		p.mu.Lock()
		p.running[r.ID] = cancel
		p.mu.Unlock()
		working.Go(func() {
			defer cancel()
			result, err := p.do(ctx, r)
			p.reply(ctx, r, result, err)
			p.mu.Lock()
			defer p.mu.Unlock()
			delete(p.running, r.ID)
		})
	}
}

func (p *panel) reply(ctx context.Context, r fileRequest, result any, err error) {
	if err != nil {
		p.say(map[string]any{"id": r.ID, "error": toldError(p.server.cfg.Local.Errors.Tell(ctx, filesPath, true, err))})
		return
	}
	p.say(map[string]any{"id": r.ID, "result": result})
}
