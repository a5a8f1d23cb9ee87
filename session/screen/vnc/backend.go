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

// Backend connects to the VNC server of Want.Host. The broker has checked that the
// gateway may dial it.
type Backend struct{}

// Open implements screen.Backend.
func (Backend) Open(ctx context.Context, want screen.Want) (screen.Display, error) {
	address := want.Host.Endpoint(screen.View)
	host := server{
		address: address, name: want.Host.String(),
		unreachable: words.VNCUnreachable.Say(address), cannotAskConsent: words.VNCConsent.Say(), unsupportedLogin: noKnownSecurity,
	}
	return host.open(ctx, want)
}

func noKnownSecurity(offered []uint32) words.Sentence {
	return words.VNCSecurity.Say(securityNames(offered))
}

// server is a VNC server, with the messages that say why a session cannot start.
type server struct {
	address, name string
	// altIsCommand tells that the server takes Alt for a Mac's Command key, and Meta for Option.
	altIsCommand bool

	unreachable, cannotAskConsent words.Sentence
	// unsupportedLogin is for a server that offers only these security types, none of them supported.
	unsupportedLogin func(offered []uint32) words.Sentence
}

// unsupportedSecurity lists the security types of a server that offers no supported one.
type unsupportedSecurity []uint32

func (u unsupportedSecurity) Error() string { return "security types " + securityNames(u) }

// explain turns an error of connecting into one for the technician.
func (s server) explain(err error) error {
	if offered, ok := errors.AsType[unsupportedSecurity](err); ok {
		return screen.Denied(s.unsupportedLogin(offered))
	}
	if errors.Is(err, screen.ErrGone) {
		return &screen.Unavailable{Said: s.unreachable}
	}
	return err
}

func (s server) open(ctx context.Context, want screen.Want) (screen.Display, error) {
	if want.Consent {
		return nil, screen.Denied(s.cannotAskConsent)
	}
	for try := range passwordTries {
		var password string
		var asked bool
		ask := func() (_ string, err error) {
			if !asked {
				password, err = want.Password(ctx, try > 0)
			}
			asked = true
			return password, err
		}
		d, err := connect(ctx, s.address, ask)
		if asked && errors.Is(err, screen.ErrGone) { // the server did not wait for the typing
			d, err = connect(ctx, s.address, ask)
		}
		switch {
		case err == nil:
			d.altIsCommand = s.altIsCommand
			d.start(ctx, s.name)
			return d, nil
		case ctx.Err() != nil:
			return nil, context.Cause(ctx)
		case !errors.Is(err, errWrongPassword):
			return nil, s.explain(err)
		}
	}
	return nil, screen.Denied(words.VNCWrongPassword.Say())
}

func connect(ctx context.Context, address string, password func() (string, error)) (*display, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	raw, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, gone(err)
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	d, err := handshake(newConn(raw), password)
	if err != nil {
		_ = raw.Close()
	}
	return d, err
}

// handshake logs in and asks for the first picture (RFC 6143 sections 7.1 to 7.3).
func handshake(c *conn, password func() (string, error)) (*display, error) {
	if err := c.login(password); err != nil {
		return nil, err
	}
	const shared = true // whoever else is connected stays so
	c.fail(c.send(shared))
	d := newDisplay(c)
	size := c.point()
	c.skip(16) // its own pixel format
	c.text()
	d.setSize(size)
	if c.err != nil {
		return nil, c.err
	}
	// 32 bits, depth 24, little-endian, true colour, maxima and shifts: what Grab gives.
	c.fail(c.send(setPixelFormat, [3]byte{}, []byte{32, 24, 0, 1}, []uint16{255, 255, 255}, []byte{16, 8, 0}, [3]byte{}))
	c.fail(d.accept())
	d.request()
	return d, c.err
}

func (c *conn) login(password func() (string, error)) error {
	minor := c.version()
	security := c.security(minor)
	if security == securityPassword {
		challenge := c.bytes(16)
		if c.err != nil {
			return c.err
		}
		typed, err := password()
		if err != nil {
			return err
		}
		c.fail(c.send(response(typed, challenge)))
	}
	switch {
	case security == securityNone && minor < 8, c.u32() == 0:
	case security == securityPassword:
		return errWrongPassword
	default:
		c.refused()
	}
	return c.err
}

// version agrees on 3.3, 3.7 or 3.8, and gives the minor number.
func (c *conn) version() (minor int) {
	var major int
	greeting := c.bytes(12)
	_, err := fmt.Sscanf(string(greeting), "RFB %3d.%3d\n", &major, &minor)
	switch {
	case err != nil || major < 3:
		c.violation("it greets with %q", greeting)
		return 0
	case major > 3 || minor >= 8: // RealVNC says 4 or 5, and Apple 3.889
		minor = 8
	case minor != 7:
		minor = 3
	}
	c.fail(c.send(fmt.Appendf(nil, "RFB 003.%03d\n", minor)))
	return minor
}

// security agrees on a security type. In 3.3 the server alone decides.
func (c *conn) security(minor int) uint32 {
	var offered []uint32
	if minor > 3 {
		for _, t := range c.bytes(c.u8()) {
			offered = append(offered, uint32(t))
		}
	} else if t := c.u32(); t != 0 {
		offered = append(offered, t)
	}
	i := slices.IndexFunc(offered, func(t uint32) bool { return t == securityNone || t == securityPassword })
	switch {
	case len(offered) == 0:
		c.refused()
		return 0
	case i < 0:
		c.fail(unsupportedSecurity(offered))
		return 0
	case minor > 3:
		c.fail(c.send(byte(offered[i])))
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

func (c *conn) refused() {
	c.fail(screen.Denied(words.VNCRefused.Say(cmp.Or(c.text(), "no reason given"))))
}

// response encrypts the challenge with DES. The key is the password's first eight bytes,
// each with its bits reversed.
func response(password string, challenge []byte) []byte {
	var key [des.BlockSize]byte
	for i := range copy(key[:], password) {
		key[i] = bits.Reverse8(key[i])
	}
	cipher, _ := des.NewCipher(key[:]) // the size is right
	for block := range slices.Chunk(challenge, des.BlockSize) {
		cipher.Encrypt(block, block)
	}
	return challenge
}
