//go:build linux

package x11

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log" //nolint:depguard // xgb has one of its own, which is silenced
	"net"
	"os"
	"sync"
	"time"

	"github.com/jezek/xgb"
	"github.com/jezek/xgb/xproto"

	"warren/session/screen"
)

const (
	// maxReply limits the size of a reply, in bytes: a grab over the socket, plus space for lists.
	maxReply = 4*screen.MaxGrab + 1<<20
	// connectTimeout is how long a server may take to accept a connection.
	connectTimeout = 2 * time.Second
	// closeTimeout is how long a server may take to release keys when a session ends.
	closeTimeout = time.Second
	cookieName   = "MIT-MAGIC-COOKIE-1"
)

// errServer is wrapped by the errors for malformed responses.
var errServer = errors.New("the X server's answer is not acceptable")

// link is one connection to an X server. Requests may be made from any goroutine.
//
// Open extensions with openExtension, never with xgb's Init functions, which write to maps that all
// connections of the process read.
type link struct {
	*xgb.Conn
	raw          net.Conn
	endpoint     endpoint // the display's socket, and the authorisation cookies to try
	authCookie   *cookie  // the cookie that the server accepted; nil if none was sent
	guard        *guard   // checks the untrusted server's messages before xgb reads them
	screen       xproto.ScreenInfo
	byteOrder    byte          // the byte order of images
	bitsPerPixel map[byte]byte // by colour depth
	mu           sync.Mutex
	// extensions holds the open extensions by name. mu guards it.
	extensions map[string]extensionCodes
	unwatch    func() bool   // stops watching for the end of connect's context
	done       chan struct{} // closed when the connection has ended and its last event is handled
}

// event is a 32-byte event from the server, with its number in the protocol. An extension's events
// are recognised with link.isExtensionEvent.
type event struct {
	xgb.Event
	number byte
}

// extensionCodes holds the number at which an open extension's events start.
type extensionCodes struct{ firstEvent byte }

// rawEvent and rawError hold the undecoded events and errors of all extensions.
type rawEvent []byte

func (e rawEvent) Bytes() []byte  { return e }
func (e rawEvent) String() string { return fmt.Sprintf("event %d", e[0]&0x7f) }

type rawError []byte

func (e rawError) SequenceId() uint16 { return xgb.Get16(e[2:]) }
func (e rawError) BadId() uint32      { return xgb.Get32(e[4:]) }
func (e rawError) Error() string {
	return fmt.Sprintf("X error %d, request %d.%d", e[1], e[10], xgb.Get16(e[8:]))
}

// prepareXGB makes xgb safe for several connections, and keeps it from printing to stderr. Every
// connection reads xgb's maps of event and error decoders without a lock, so they are filled before
// the first one. The decoders keep the raw bytes, since extensions' numbers differ between servers.
var prepareXGB = sync.OnceFunc(func() { //nolint:gochecknoglobals // once a process
	xgb.Logger = log.New(io.Discard, "", 0)
	for n := 2; n < 128; n++ {
		if _, known := xgb.NewEventFuncs[n]; !known {
			xgb.NewEventFuncs[n] = func(b []byte) xgb.Event { return rawEvent(b) }
		}
	}
	for n := range 256 {
		if _, known := xgb.NewErrorFuncs[n]; !known {
			xgb.NewErrorFuncs[n] = func(b []byte) xgb.Error { return rawError(b) }
		}
	}
})

// connect connects to the server at p, first without a cookie and then with each of p's cookies.
// One goroutine passes all events to handle, possibly before connect returns; handle must not make
// requests. The connection closes a second after ctx ends, in case the server hangs.
func connect(ctx context.Context, p endpoint, handle func(*link, event)) (*link, error) {
	err := fmt.Errorf("display %s: %w", p.name, screen.ErrGone)
	for i := -1; i < len(p.cookies); i++ {
		var authCookie *cookie
		if i >= 0 {
			authCookie = &p.cookies[i]
		}

		l, attemptErr := connectWith(ctx, p, authCookie, handle)
		if attemptErr == nil {
			return l, nil
		}
		if errors.Is(attemptErr, errWrongUser) {
			continue
		}

		err = attemptErr
		if errors.Is(err, os.ErrDeadlineExceeded) || ctx.Err() != nil {
			return nil, err // another cookie will not help if the server does not respond
		}
	}
	return nil, err
}

// errWrongUser means that a cookie was withheld because the server runs as another user.
var errWrongUser = errors.New("the X server is another user's than the key")

func connectWith(ctx context.Context, p endpoint, authCookie *cookie, handle func(*link, event)) (l *link, err error) {
	raw, err := dial(ctx, p, authCookie)
	if err != nil {
		return nil, fmt.Errorf("display %s: %w", p.name, err)
	}

	stop := context.AfterFunc(ctx, func() { raw.Close() })
	var cookieData []byte
	if authCookie != nil {
		cookieData = authCookie.data
	}
	l, err = newLink(raw, cookieData, handle)
	if !stop() { // ctx has ended during the setup, and closed the socket
		if err == nil {
			_ = l.Close()
		}
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("display %s: %w", p.name, err)
	}

	l.endpoint = p
	l.authCookie = authCookie
	l.unwatch = context.AfterFunc(ctx, func() { time.AfterFunc(closeTimeout, func() { raw.Close() }) })
	return l, nil
}

// dial opens the socket at p, and checks that authCookie, if any, may be sent to the server's user.
func dial(ctx context.Context, p endpoint, authCookie *cookie) (net.Conn, error) {
	raw, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "unix", p.socket)
	if err != nil || authCookie == nil {
		return raw, err
	}

	uid, err := peerUID(raw)
	if err == nil && !authCookie.maySendTo(uid) {
		err = errWrongUser
	}
	if err != nil {
		raw.Close()
		return nil, err
	}
	return raw, nil
}

// newLink performs the X connection setup on raw. It closes raw on failure.
func newLink(raw net.Conn, cookieData []byte, handle func(*link, event)) (l *link, err error) {
	prepareXGB()
	l = &link{raw: raw, extensions: map[string]extensionCodes{}, bitsPerPixel: map[byte]byte{}, done: make(chan struct{}), unwatch: func() bool { return true }}
	if err := raw.SetDeadline(time.Now().Add(connectTimeout)); err != nil {
		raw.Close()
		return nil, err
	}

	err = catchPanic(func() error {
		l.guard = &guard{Conn: raw, buffered: bufio.NewReaderSize(raw, 16<<10), setupRequest: encodeSetupRequest(cookieData)}
		c, err := xgb.NewConnNet(l.guard)
		if err != nil {
			return err
		}
		l.Conn = c

		setup := xproto.Setup(c)
		if len(setup.Roots) == 0 {
			return errServer
		}
		l.screen = setup.Roots[0]
		l.byteOrder = setup.ImageByteOrder
		for _, f := range setup.PixmapFormats {
			l.bitsPerPixel[f.Depth] = f.BitsPerPixel
		}
		return nil
	})

	if err == nil {
		err = raw.SetDeadline(time.Time{})
	}
	if err != nil {
		raw.Close()
		if l.Conn != nil { // drain the events until xgb has shut down
			l.dispatchEvents(func(*link, event) {})
		}
		return nil, err
	}

	go l.dispatchEvents(handle) // ends when the connection does; Close waits for it
	return l, nil
}

// dispatchEvents passes events to handle until the connection has ended.
func (l *link) dispatchEvents(handle func(*link, event)) {
	defer close(l.done)
	for {
		e, err := l.WaitForEvent()
		if e == nil && err == nil {
			return
		}
		if e != nil {
			handle(l, event{e, e.Bytes()[0] & 0x7f})
		}
	}
}

// Close ends the connection. Calls that wait for a reply return screen.ErrGone.
func (l *link) Close() error {
	l.unwatch()
	l.raw.Close()
	<-l.done
	return nil
}

// openExtension opens an extension by its name.
func (l *link) openExtension(name string) error {
	return l.runRequests(func() error {
		r, err := xproto.QueryExtension(l.Conn, uint16(len(name)), name).Reply()
		if err != nil {
			return err
		}
		if !r.Present {
			return fmt.Errorf("the X server has no %s: %w", name, screen.ErrUnable)
		}

		l.ExtLock.Lock()
		defer l.ExtLock.Unlock()
		l.Extensions[name] = r.MajorOpcode
		l.guard.addExtension(r.MajorOpcode, name)

		l.mu.Lock()
		defer l.mu.Unlock()
		l.extensions[name] = extensionCodes{r.FirstEvent}
		return nil
	})
}

// hasExtension reports whether an extension is open.
func (l *link) hasExtension(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, open := l.extensions[name]
	return open
}

// isExtensionEvent reports whether e is the nth event of an open extension.
func (l *link) isExtensionEvent(e event, name string, n byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	x, open := l.extensions[name]
	return open && e.number == x.firstEvent+n
}

// runRequests runs f, which talks to the server. It turns the end of the connection into
// screen.ErrGone, and a panic of xgb on malformed bytes into an error.
func (l *link) runRequests(f func() error) error {
	err := catchPanic(f)
	if errors.Is(err, io.EOF) {
		return screen.ErrGone
	}
	return err
}

func catchPanic(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", errServer, p)
		}
	}()
	return f()
}

// encodeSetupRequest returns a client's first message: its byte order, version and cookie.
func encodeSetupRequest(cookie []byte) []byte {
	b := binary.LittleEndian.AppendUint16([]byte{'l', 0}, 11)
	b = binary.LittleEndian.AppendUint16(b, 0)

	name := ""
	if cookie != nil {
		name = cookieName
	}
	b = binary.LittleEndian.AppendUint16(b, uint16(len(name)))
	b = binary.LittleEndian.AppendUint16(b, uint16(len(cookie))) // bounded by parseAuthority
	b = append(b, 0, 0)

	for _, s := range [][]byte{[]byte(name), cookie} {
		b = append(b, s...)
		b = append(b, make([]byte, -len(s)&3)...)
	}
	return b
}
