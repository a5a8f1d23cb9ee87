package forwards

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"time"

	"warren/session/forward"
)

// SOCKS5 (RFC 1928): CONNECT, without authentication.
const (
	socksVersion = 5
	socksConnect = 1

	methodNone, methodUnacceptable = 0, 0xff

	addressIPv4 = 1
	addressName = 3
	addressIPv6 = 4

	// socksTimeout is how long a client may take to name its destination.
	socksTimeout = 30 * time.Second
)

// Reply codes, from section 6.
const (
	replySucceeded       = 0
	replyFailure         = 1
	replyNotAllowed      = 2
	replyHostUnreachable = 4
	replyRefused         = 5
	replyBadCommand      = 7
	replyBadAddressType  = 8
)

// socksReader reads fields and nothing behind them, which is the client's data.
// After an error it gives zeros.
type socksReader struct {
	from io.Reader
	err  error
}

func (r *socksReader) next(n byte) []byte {
	field := make([]byte, n)
	if r.err == nil {
		_, r.err = io.ReadFull(r.from, field)
	}
	return field
}

// counted reads a field that follows its length.
func (r *socksReader) counted() []byte { return r.next(r.next(1)[0]) }

// socksHandshake reads a client's destination, and answers what it cannot serve.
func socksHandshake(c io.ReadWriter) (to forward.Address, err error) {
	r := &socksReader{from: c}
	if r.next(1)[0] != socksVersion && r.err == nil {
		return to, errors.New("a client used another protocol than SOCKS5")
	}
	methods := r.counted()
	if r.err != nil {
		return to, io.EOF
	} else if bytes.IndexByte(methods, methodNone) < 0 {
		_, _ = c.Write([]byte{socksVersion, methodUnacceptable})
		return to, errors.New("a SOCKS client insisted on authentication, which this proxy does not use")
	}
	_, r.err = c.Write([]byte{socksVersion, methodNone})
	head := r.next(4) // version, command, reserved, address type
	switch kind := head[3]; {
	case kind == addressIPv4:
		to.Host = netip.AddrFrom4([4]byte(r.next(4))).String()
	case kind == addressIPv6:
		to.Host = netip.AddrFrom16([16]byte(r.next(16))).String()
	case kind == addressName:
		to.Host = string(r.counted())
	case r.err == nil:
		socksReply(c, replyBadAddressType)
		return to, errors.New("a SOCKS client sent an unknown type of address")
	}
	to.Port = binary.BigEndian.Uint16(r.next(2))
	switch {
	case r.err != nil:
		return to, io.EOF
	case head[0] != socksVersion || head[1] != socksConnect:
		socksReply(c, replyBadCommand)
		return to, errors.New("a SOCKS client asked for a command other than CONNECT")
	}
	return to, nil
}

func socksReply(c io.Writer, code byte) {
	_, _ = c.Write([]byte{socksVersion, code, 0, addressIPv4, 0, 0, 0, 0, 0, 0}) // the next read notices a broken connection
}

// socksCode is the reply for the outcome of a dial.
func socksCode(err error) byte {
	switch forward.FailureOf(err) {
	case 0:
		return replySucceeded
	case forward.NotGranted, forward.HostOnly, forward.Reserved:
		return replyNotAllowed
	case forward.UnknownHost, forward.Unreachable, forward.TimedOut:
		return replyHostUnreachable
	case forward.Refused:
		return replyRefused
	default:
		return replyFailure
	}
}
