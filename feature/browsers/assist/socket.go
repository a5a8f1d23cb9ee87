package assist

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"
)

// SocketPath is the URL path of the WebSocket, for both the guest's and the technician's page.
const SocketPath = "/assist/socket"

const (
	// heartbeatInterval is how often a page is sent a ping and the room's state.
	heartbeatInterval = 5 * time.Second
	// pageTimeout bounds each wait for a page: for its first message, for a write and for a pong.
	pageTimeout = 10 * time.Second
	// messageRate is how many messages a second are read from a page, after an initial burst.
	messageRate = 20
)

var errMalformed = errors.New("the page has sent what it may not")

// ServeHTTP serves a page's WebSocket at SocketPath. The websocket library refuses pages from other
// origins.
func (rs *Rooms) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return // Accept has already sent the error
	}
	defer func() { _ = conn.CloseNow() }()

	h, err := readHello(r.Context(), conn)
	if err != nil {
		_ = sendAndClose(r.Context(), conn, serverMessage{Over: refusedMalformed})
		return
	}
	p, lastMessage := rs.admitPage(h, r.RemoteAddr)
	if lastMessage != nil {
		_ = sendAndClose(r.Context(), conn, *lastMessage)
		return
	}
	defer rs.freeSeat(p)

	// The request's context ends when the server stops. The room then ends too, and the page must
	// still be told so. That is why the cancellation is ignored here.
	g, ctx := errgroup.WithContext(context.WithoutCancel(r.Context()))
	g.Go(func() error { return rs.readLoop(ctx, conn, p) })
	g.Go(func() error { return rs.writeLoop(ctx, conn, p) })
	_ = g.Wait() // a page that has lost its connection reconnects
}

func readHello(ctx context.Context, conn *websocket.Conn) (h hello, err error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	conn.SetReadLimit(maxHello)
	err = wsjson.Read(ctx, conn, &h)
	if err == nil && !h.isValid() {
		err = errMalformed
	}
	return h, err
}

// readLoop reads and applies a page's messages until the connection fails.
func (rs *Rooms) readLoop(ctx context.Context, conn *websocket.Conn, p participant) error {
	conn.SetReadLimit(maxMessage)
	limiter := rate.NewLimiter(messageRate, maxQueuedSignals)
	for limiter.Wait(ctx) == nil {
		var message clientMessage
		if err := wsjson.Read(ctx, conn, &message); err != nil {
			return err
		}

		otherQueue, err := rs.applyMessage(message, p)
		if err != nil {
			return sendAndClose(ctx, conn, serverMessage{Over: refusedMalformed})
		}
		if otherQueue == nil {
			continue
		}

		select {
		case otherQueue <- message.Signal:
		default: // the queue is full; a lost signal makes the guest's page start a new WebRTC call
		}
	}
	return ctx.Err()
}

// applyMessage changes the room as a page's message asks. If the message is a signal to forward,
// applyMessage returns the other page's queue. Otherwise it returns a nil queue.
func (rs *Rooms) applyMessage(message clientMessage, p participant) (chan<- json.RawMessage, error) {
	rs.mu.Lock()
	defer rs.mu.Unlock()

	r := p.room
	isGuest := p.seat == &r.guest
	otherPage := r.otherSeat(p.seat).page
	switch {
	// Ignore the message if the room has ended or the page has lost its seat.
	case r.hasEnded() || p.seat.page != p.page:
	case message.Stop && isGuest:
		rs.endRoom(r, endedByGuest)
	case message.Stop:
		rs.endRoom(r, endedByTechnician)
	case message.Device != nil && (!isGuest || !isValidDevice(message.Device)):
		return nil, errMalformed
	case message.Device != nil && r.device == nil:
		// Only the first report counts, so that it cannot change after the technician has read it.
		r.device = message.Device
		r.reportedAt = wallClock()
		r.changed.Raise()
	case message.Signal != nil && otherPage != nil:
		return otherPage.signals, nil
	}
	return nil, nil
}

// writeLoop sends a page the room's state and the other page's signals, until either the room or
// the connection ends.
func (rs *Rooms) writeLoop(ctx context.Context, conn *websocket.Conn, p participant) error {
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()

	changed := p.room.changed.Watch()
	next := rs.statusMessage(p)
	for next.Over == "" {
		if err := sendMessage(ctx, conn, next); err != nil {
			return err
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case signal := <-p.page.signals:
			next = serverMessage{Signal: signal}
		case <-changed:
			changed = p.room.changed.Watch()
			next = rs.statusMessage(p)
		case <-ticker.C:
			if err := pingPage(ctx, conn); err != nil {
				return err
			}
			next = rs.statusMessage(p)
		}
	}

	return sendAndClose(ctx, conn, next)
}

// statusMessage returns the room's state for p, or a last message if the room has ended or p has
// lost its seat.
func (rs *Rooms) statusMessage(p participant) serverMessage {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	switch {
	case p.room.hasEnded():
		return serverMessage{Over: string(p.room.endReason)}
	case p.seat.page != p.page:
		return serverMessage{Over: refusedReplaced}
	}
	return serverMessage{State: rs.stateFor(p.room, p.seat)}
}

func sendMessage(ctx context.Context, conn *websocket.Conn, message serverMessage) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	return wsjson.Write(ctx, conn, message)
}

// sendAndClose sends a last message and closes the connection. It always returns an error.
func sendAndClose(ctx context.Context, conn *websocket.Conn, message serverMessage) error {
	if err := sendMessage(ctx, conn, message); err != nil {
		return err
	}
	_ = conn.Close(websocket.StatusNormalClosure, "")
	return net.ErrClosed
}

// pingPage returns an error if the page has lost its network. Browsers answer pings even for a tab
// in the background.
func pingPage(ctx context.Context, conn *websocket.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	return conn.Ping(ctx)
}
