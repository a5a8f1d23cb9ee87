package vnc

import (
	"cmp"
	"context"
	"crypto/des"
	"errors"
	"fmt"
	"math/bits"
	"net"
	"slices"
	"strings"
	"time"

	"warren/session/screen"
	"warren/session/screen/words"
)

const (
	dialTimeout = 10 * time.Second
	// passwordTries stays below the five after which TigerVNC locks the gateway out.
	passwordTries = 3
)

// Security types (RFC 6143 section 7.2).
const (
	securityNone     = 1
	securityPassword = 2
)

var errWrongPassword = errors.New("wrong password")

// Backend shows a technician the desktop of a host: a computer without warren, in the LAN of this
// machine, which is the host's gateway. It acts as a VNC client. The caller has already checked
// that this machine may dial the host.
type Backend struct{}

// Open connects to the VNC server of want.Host. It implements screen.Backend.
func (Backend) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	address := want.Host.Endpoint(screen.View) // the address and port that serve "view" sessions
	host := server{
		address: address, name: want.Host.String(),
		unreachable: words.VNCUnreachable.Say(address), cannotAskConsent: words.VNCConsent.Say(), unsupportedLogin: noKnownSecurity,
	}
	return host.openDisplay(ctx, want)
}

func noKnownSecurity(offered []uint32) words.Sentence {
	return words.VNCSecurity.Say(securityNames(offered))
}

// server is a VNC server, with the translatable messages (words.Sentence) that tell the technician
// why a session cannot start.
type server struct {
	address, name string
	// altIsCommand is set if the server treats Alt as a Mac's Command key, and Meta as Option.
	altIsCommand bool

	unreachable      words.Sentence
	cannotAskConsent words.Sentence
	// unsupportedLogin returns the message for a server that offers no supported security type.
	unsupportedLogin func(offered []uint32) words.Sentence
}

// unsupportedSecurity lists the security types of a server that offers no supported one.
type unsupportedSecurity []uint32

func (u unsupportedSecurity) Error() string { return "security types " + securityNames(u) }

// explainError turns a connection error into an error for the technician.
func (s server) explainError(err error) error {
	if offered, ok := errors.AsType[unsupportedSecurity](err); ok {
		return screen.Denied(s.unsupportedLogin(offered))
	}
	if errors.Is(err, screen.ErrGone) { // the connection has failed or was closed
		return &screen.Unavailable{Said: s.unreachable}
	}
	return err
}

// openDisplay connects and logs in. It asks the technician for a password only if the server
// requires one, and asks again after a wrong one.
func (s server) openDisplay(ctx context.Context, want screen.Want) (screen.Display, error) {
	if want.Consent { // the local user's consent is required, and VNC has no way to ask
		return nil, screen.Denied(s.cannotAskConsent)
	}
	if !want.NoticeOptional { // VNC does not say whether somebody is logged in
		return nil, screen.Denied(words.VNCNotice.Say())
	}

	for try := range passwordTries {
		var password string
		var asked bool
		askPasswordOnce := func() (_ string, err error) {
			if !asked {
				lastWasWrong := try > 0
				password, err = want.Password(ctx, lastWasWrong)
			}
			asked = true
			return password, err
		}

		d, err := connect(ctx, s.address, askPasswordOnce)
		if asked && errors.Is(err, screen.ErrGone) { // the server hung up while the technician was typing
			d, err = connect(ctx, s.address, askPasswordOnce)
		}

		switch {
		case err == nil:
			d.altIsCommand = s.altIsCommand
			d.startReader(ctx, s.name)
			return d, nil
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case !errors.Is(err, errWrongPassword):
			return nil, s.explainError(err)
		}
	}
	return nil, screen.Denied(words.VNCWrongPassword.Say())
}

func connect(ctx context.Context, address string, password func() (string, error)) (*display, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	raw, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, asGone(err)
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()

	d, err := performHandshake(newConn(raw), password)
	if err != nil {
		_ = raw.Close()
	}
	return d, err
}

// performHandshake logs in and requests the first frame (RFC 6143 sections 7.1 to 7.3). c keeps its
// first error in c.err, so the single reads and writes need no checks.
func performHandshake(c *conn, password func() (string, error)) (*display, error) {
	if err := c.logIn(password); err != nil {
		return nil, err
	}

	const shared = true // other clients stay connected
	c.recordError(c.send(shared))

	d := newDisplay(c)
	size := c.readPoint()
	c.skip(16)     // the server's own pixel format
	c.readString() // the desktop's name
	d.setSize(size)
	if c.err != nil {
		return nil, c.err
	}

	// The format that Grab returns: 32 bits, depth 24, little-endian, true colour, maxima, shifts.
	c.recordError(c.send(setPixelFormat, [3]byte{}, []byte{32, 24, 0, 1}, []uint16{255, 255, 255}, []byte{16, 8, 0}, [3]byte{}))
	c.recordError(d.sendEncodings())
	d.requestUpdate()
	return d, c.err
}

func (c *conn) logIn(password func() (string, error)) error {
	minor := c.negotiateVersion()
	security := c.negotiateSecurity(minor)
	if security == securityPassword {
		challenge := c.readBytes(16)
		if c.err != nil {
			return c.err
		}
		typed, err := password()
		if err != nil {
			return err
		}
		c.recordError(c.send(encryptChallenge(typed, challenge)))
	}

	// A result of 0 means success. Before version 3.8, securityNone has no result.
	hasNoResult := security == securityNone && minor < 8
	if hasNoResult || c.readUint32() == 0 {
		return c.err
	}
	if security == securityPassword {
		return errWrongPassword
	}
	c.readRefusal()
	return c.err
}

// negotiateVersion agrees on RFB 3.3, 3.7 or 3.8, and returns the minor number.
func (c *conn) negotiateVersion() (minor int) {
	var major int
	greeting := c.readBytes(12)
	_, err := fmt.Sscanf(string(greeting), "RFB %3d.%3d\n", &major, &minor)
	switch {
	case err != nil || major < 3:
		c.failProtocol("it greets with %q", greeting)
		return 0
	case major > 3 || minor >= 8: // RealVNC says 4 or 5, and Apple 3.889
		minor = 8
	case minor != 7:
		minor = 3
	}

	c.recordError(c.send(fmt.Appendf(nil, "RFB 003.%03d\n", minor)))
	return minor
}

// negotiateSecurity agrees on a security type. In version 3.3 the server alone decides.
func (c *conn) negotiateSecurity(minor int) uint32 {
	var offered []uint32
	if minor > 3 {
		for _, t := range c.readBytes(c.readUint8()) {
			offered = append(offered, uint32(t))
		}
	} else if t := c.readUint32(); t != 0 {
		offered = append(offered, t)
	}

	i := slices.IndexFunc(offered, func(t uint32) bool { return t == securityNone || t == securityPassword })
	switch {
	case len(offered) == 0:
		c.readRefusal()
		return 0
	case i < 0:
		c.recordError(unsupportedSecurity(offered))
		return 0
	case minor > 3:
		c.recordError(c.send(byte(offered[i])))
	}
	return offered[i]
}

func securityNames(types []uint32) string {
	known := map[uint32]string{5: "RA2", 6: "RA2ne", 16: "Tight", 17: "Ultra", 18: "TLS", 19: "VeNCrypt", 20: "SASL", 30: "Apple"}
	var names []string
	for _, t := range types {
		names = append(names, cmp.Or(known[t], fmt.Sprint(t)))
	}
	return strings.Join(names, ", ")
}

// readRefusal reads the server's reason for refusing the connection, and fails with it.
func (c *conn) readRefusal() {
	c.recordError(screen.Denied(words.VNCRefused.Say(cmp.Or(c.readString(), "no reason given"))))
}

// encryptChallenge encrypts the challenge in place with DES. The key is the password's first eight
// bytes, each with its bits reversed.
func encryptChallenge(password string, challenge []byte) []byte {
	var key [des.BlockSize]byte
	for i := range copy(key[:], password) {
		key[i] = bits.Reverse8(key[i])
	}

	cipher, _ := des.NewCipher(key[:]) // the key has the right size
	for block := range slices.Chunk(challenge, des.BlockSize) {
		cipher.Encrypt(block, block)
	}
	return challenge
}
