package vnc

import (
	"bytes"
	"image"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/hands"
	"warren/session/sessiontest"
)

var (
	serverInit = encodeFields(image.Pt(4, 4), [16]byte{}, uint32(0))
	greeting   = encodeFields([]byte("RFB 003.008\n\x01\x01"), uint32(0), serverInit)
	onePixel   = rectangle(1, 1, 1, 1, encodingRaw, []byte{0x56, 0x34, 0x12, 0})
	clipboards = session.Rights{ClipboardIn: true, ClipboardOut: true}
)

// rectangle is an update with one rectangle.
func rectangle(x, y, w, h uint16, encoding int32, body ...any) []byte {
	return encodeFields([]uint16{0, 1, x, y, w, h}, encoding, encodeFields(body...))
}

func cutText(sign int, body []byte) []byte {
	return encodeFields(byte(serverCutText), [3]byte{}, int32(sign*len(body)), body)
}

// fakeServer says one script on each connection, and hangs up on all but the last.
func fakeServer(t *testing.T, scripts ...[]byte) (at net.Addr, last <-chan net.Conn) {
	l, kept := must(net.Listen("tcp", "127.0.0.1:0")), make(chan net.Conn, 1)
	var serving sync.WaitGroup
	t.Cleanup(func() { l.Close(); serving.Wait() })
	serving.Go(func() {
		for i, script := range scripts {
			c, err := l.Accept()
			if err != nil {
				return
			}
			defer c.Close()
			_, _ = c.Write(script)
			if i < len(scripts)-1 {
				_ = c.(*net.TCPConn).CloseWrite()
			} else {
				kept <- c
			}
		}
		<-t.Context().Done()
	})
	return l.Addr(), kept
}

func TestVersions(t *testing.T) {
	sessiontest.NoLeaks(t)
	for says, want := range map[string]string{
		"RFB 003.003\n\x00\x00\x00\x01":             "RFB 003.003\n\x01\x00",
		"RFB 003.005\n\x00\x00\x00\x01":             "RFB 003.003\n\x01\x00",
		"RFB 003.007\n\x01\x01":                     "RFB 003.007\n\x01\x01",
		"RFB 003.889\n\x02\x1e\x01\x00\x00\x00\x00": "RFB 003.008\n\x01\x01",
	} {
		at, server := fakeServer(t, encodeFields([]byte(says), serverInit, onePixel, rectangle(1, 1, 3, 3, encodingCopyRect, image.Pt(0, 0))))
		v := open(t, at, screen.View, session.Rights{})
		v.sees(2, 2, 0x123456)
		v.sees(3, 3, 0) // the copy overlaps its source
		if got := newConn(<-server).readBytes(len(want)); string(got) != want {
			t.Errorf("%q is answered with %q", says, got)
		}
	}
}

func TestServerHangsUpWhileThePasswordIsTyped(t *testing.T) {
	challenge := encodeFields([]byte("RFB 003.003\n"), uint32(securityPassword), [16]byte{})
	at, _ := fakeServer(t, challenge, encodeFields(challenge, uint32(0), serverInit, onePixel))
	open(t, at, screen.View, session.Rights{}, "typed once").sees(1, 1, 0x123456)
}

// badServers are by what the technician is told.
func badServers() map[string][]byte {
	return map[string][]byte{
		`greets with "SSH-2.0-Open"`:      []byte("SSH-2.0-OpenSSH\r\n"),
		"refused the connection: busy[2J": []byte("RFB 003.008\n\x00\x00\x00\x00\x08busy\x1b[2J"),
		"security types (VeNCrypt, 99)":   []byte("RFB 003.008\n\x02\x13\x63"),
		"a text of 4294967295 bytes":      []byte("RFB 003.008\n\x00\xff\xff\xff\xff"),
		"has 16000 by 16000 pixels":       encodeFields(greeting, rectangle(0, 0, 16000, 16000, encodingSize)),
		"an empty screen":                 encodeFields(greeting, rectangle(0, 0, 0, 9, encodingSize)),
		"a rectangle outside":             encodeFields(greeting, rectangle(3, 3, 2, 2, encodingRaw)),
		"outside the screen":              encodeFields(greeting, rectangle(0, 0, 2, 2, encodingCopyRect, image.Pt(3, 3))),
		"a cursor of 65535 by 65535":      encodeFields(greeting, rectangle(0, 0, 65535, 65535, encodingCursor)),
		"encoding 7":                      encodeFields(greeting, rectangle(0, 0, 1, 1, 7)),
		"message type 9":                  encodeFields(greeting, byte(9)),
	}
}

func TestRefusals(t *testing.T) {
	sessiontest.NoLeaks(t)
	refused := func(want string, rights session.Rights, scripts ...[]byte) {
		t.Run(want, func(t *testing.T) {
			at, _ := fakeServer(t, append(scripts, nil)...)
			if got := open(t, at, screen.Control, rights).reason(); !strings.Contains(got, want) {
				t.Error(got)
			}
		})
	}
	for want, script := range badServers() {
		refused(want, session.Rights{}, script)
	}
	refused("no VNC server answers at 127.0.0.1:", session.Rights{}, nil)
	refused("the display has ended", session.Rights{}, encodeFields(greeting, onePixel[:17]))
	refused("nobody can be asked over VNC", session.Rights{Consent: true})
}

func TestRights(t *testing.T) {
	for _, c := range []struct {
		verb    string
		rights  session.Rights
		in, out bool
	}{
		{screen.Control, session.Rights{ClipboardIn: true}, true, false},
		{screen.Control, session.Rights{ClipboardOut: true}, false, true},
		{screen.View, clipboards, false, false},
	} {
		at, accepted := fakeServer(t, greeting)
		v := open(t, at, c.verb, c.rights)
		v.sees(1, 1, 0)
		server := waittest.Next(t, "a connection", accepted)
		provide := func(text []byte) []byte {
			return cutText(-1, encodeFields(actionProvide|formatText, compressText(text)))
		}
		huge := bytes.Repeat([]byte("x"), maxCopy+1)
		must(server.Write(encodeFields(cutText(1, huge), provide(huge), cutText(1, []byte("th\xe9")), provide([]byte("茶")), onePixel)))
		v.sees(1, 1, 0x123456)
		var out string
		v.with(func() {
			for _, e := range v.events {
				out += string(e.GetClipboard().GetPart())
			}
		})
		if want := map[bool]string{true: "thé茶"}[c.out]; out != want {
			t.Errorf("%+v: copied out %.20q", c, out)
		}

		v.send(copied("café"))
		if c.verb == screen.Control { // its note shows that the copy has been dealt with
			v.send(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Special{Special: "none"}})
			v.told("a note", func(e *warrenv1.ScreenEvent) bool { return e.GetNote().GetSaid().GetCode() == "no-special" })
			v.cut()
		}
		if sent := must(io.ReadAll(server)); bytes.Contains(sent, []byte("caf\xe9")) != c.in {
			t.Errorf("%+v: the host got %q", c, sent)
		}
		server.Close()
	}
}

// fakeConn reads a script and keeps what is written.
type fakeConn struct {
	net.Conn
	script io.Reader
	sent   bytes.Buffer
}

func (c *fakeConn) Read(b []byte) (int, error)     { return c.script.Read(b) }
func (c *fakeConn) Write(b []byte) (int, error)    { return c.sent.Write(b) }
func (*fakeConn) SetReadDeadline(time.Time) error  { return nil }
func (*fakeConn) SetWriteDeadline(time.Time) error { return nil }

func TestSilentViewerLetsGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeConn{}
		s := newSeat(newDisplay(newConn(c)), screen.SeatOptions{})
		_ = s.Take(t.Context(), &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Held{}})
		_ = s.Take(t.Context(), pointer(0, 0, 1))
		time.Sleep(2 * hands.Lapse)
		_ = s.Take(t.Context(), pointer(0, 0, 1))
		_ = s.Close()
		if got := c.sent.Bytes(); !bytes.Equal(got, []byte{5, 1, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0}) {
			t.Errorf("sent %v, want the button down, up, and still up", got)
		}
	})
}

func TestResizingIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		storm := slices.Repeat(encodeFields(rectangle(0, 0, 8, 8, encodingSize), rectangle(0, 0, 9, 9, encodingSize)), 50)
		began := time.Now()
		_ = must(performHandshake(newConn(&fakeConn{script: bytes.NewReader(encodeFields(greeting, storm))}), nil)).readMessages(t.Context())
		if took := time.Since(began); took < 30*time.Second {
			t.Errorf("100 framebuffers in %v", took)
		}
	})
}

func FuzzServer(f *testing.F) {
	for _, script := range badServers() {
		f.Add(script)
	}
	f.Add(encodeFields(greeting, onePixel, rectangle(0, 0, 1, 1, encodingCursor, [5]byte{}), rectangle(0, 0, 9, 9, encodingExtendedSize, [20]byte{1})))
	f.Add(encodeFields(greeting, cutText(1, []byte("a")), cutText(-1, encodeFields(actionProvide|formatText, compressText([]byte("b"))))))
	f.Fuzz(func(t *testing.T, script []byte) {
		synctest.Test(t, func(t *testing.T) {
			d, err := performHandshake(newConn(&fakeConn{script: bytes.NewReader(script)}), func() (string, error) { return "", nil })
			if err != nil {
				return
			}
			must(d.Seat(t.Context(), screen.SeatOptions{Request: session.Request{Rights: clipboards}, Emit: func(*warrenv1.ScreenEvent) error { return nil }}))
			_ = d.readMessages(t.Context())
			size := must(d.Layout()).Size
			if lastRow := must(d.Grab(image.Rect(0, size.Y-1, size.X, size.Y))); !isSupportedSize(size) || len(lastRow) != 4*size.X {
				t.Errorf("a screen of %v", size)
			}
		})
	})
}
