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

// SocketPath is the WebSocket of both pages.
const SocketPath = "/assist/socket"

const (
	// heartbeat is how often a page gets its state and a ping.
	heartbeat = 5 * time.Second
	// pageTimeout bounds the wait for a first message, a write and a pong.
	pageTimeout = 10 * time.Second
	// messageRate is how many messages of a page are read in a second, after a burst.
	messageRate = 20
)

var errMalformed = errors.New("the page has sent what it may not")

// ServeHTTP answers SocketPath. The library refuses pages of other origins.
func (rs *Rooms) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn, err := websocket.Accept(w, r, nil)
	if err != nil {
		return // Accept has answered
	}
	defer func() { _ = conn.CloseNow() }()
	h, err := readHello(r.Context(), conn)
	if err != nil {
		_ = sendLast(r.Context(), conn, toPage{Over: malformed})
		return
	}
	at, answer := rs.admit(h, r.RemoteAddr)
	if answer != nil {
		_ = sendLast(r.Context(), conn, *answer)
		return
	}
	defer rs.leave(at)
	// The room ends with the server, and the page is still to be told so.
	g, ctx := errgroup.WithContext(context.WithoutCancel(r.Context()))
	g.Go(func() error { return rs.receive(ctx, conn, at) })
	g.Go(func() error { return rs.inform(ctx, conn, at) })
	_ = g.Wait() // a page that has lost its connection makes another
}

func readHello(ctx context.Context, conn *websocket.Conn) (h hello, err error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	conn.SetReadLimit(maxHello)
	err = wsjson.Read(ctx, conn, &h)
	if err == nil && !h.valid() {
		err = errMalformed
	}
	return h, err
}

// receive acts on a page's messages until its connection fails.
func (rs *Rooms) receive(ctx context.Context, conn *websocket.Conn, at attendance) error {
	conn.SetReadLimit(maxMessage)
	pace := rate.NewLimiter(messageRate, signalQueue)
	for pace.Wait(ctx) == nil {
		var message fromPage
		if err := wsjson.Read(ctx, conn, &message); err != nil {
			return err
		}
		signals, err := rs.apply(message, at)
		if err != nil {
			return sendLast(ctx, conn, toPage{Over: malformed})
		}
		if signals == nil {
			continue
		}
		select {
		case signals <- message.Signal:
		default: // a lost signal makes the guest's page call again
		}
	}
	return ctx.Err()
}

// apply changes the room as a message asks. For a signal it returns the other page's queue.
func (rs *Rooms) apply(message fromPage, at attendance) (chan<- json.RawMessage, error) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := at.room
	isGuest := at.seat == &r.guest
	other := r.opposite(at.seat).page
	switch {
	case r.hasEnded() || at.seat.page != at.page:
	case message.Stop && isGuest:
		rs.end(r, byGuest)
	case message.Stop:
		rs.end(r, byTechnician)
	case message.Device != nil && (!isGuest || !validDevice(message.Device)):
		return nil, errMalformed
	case message.Device != nil && r.device == nil: // it cannot change after the technician has read it
		r.device = message.Device
		r.reported = wallClock()
		r.changed.Raise()
	case message.Signal != nil && other != nil:
		return other.signals, nil
	}
	return nil, nil
}

// inform sends a page its state and the other page's signals, until either the room or the
// connection ends.
func (rs *Rooms) inform(ctx context.Context, conn *websocket.Conn, at attendance) error {
	ticker := time.NewTicker(heartbeat)
	defer ticker.Stop()
	changed := at.room.changed.Watch()
	next := rs.status(at)
	for next.Over == "" {
		if err := send(ctx, conn, next); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case signal := <-at.page.signals:
			next = toPage{Signal: signal}
		case <-changed:
			changed = at.room.changed.Watch()
			next = rs.status(at)
		case <-ticker.C:
			if err := ping(ctx, conn); err != nil {
				return err
			}
			next = rs.status(at)
		}
	}
	return sendLast(ctx, conn, next)
}

func (rs *Rooms) status(at attendance) toPage {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	switch {
	case at.room.hasEnded():
		return toPage{Over: string(at.room.ending)}
	case at.seat.page != at.page:
		return toPage{Over: replaced}
	}
	return toPage{State: rs.stateFor(at.room, at.seat)}
}

func send(ctx context.Context, conn *websocket.Conn, message toPage) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	return wsjson.Write(ctx, conn, message)
}

// sendLast closes the connection behind a message, and always returns an error.
func sendLast(ctx context.Context, conn *websocket.Conn, message toPage) error {
	if err := send(ctx, conn, message); err != nil {
		return err
	}
	_ = conn.Close(websocket.StatusNormalClosure, "")
	return net.ErrClosed
}

// ping notices a page whose network is gone. Browsers answer it even for a tab in the background.
func ping(ctx context.Context, conn *websocket.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	return conn.Ping(ctx)
}
