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

// These constants are from SOCKS5 (RFC 1928). Only the command CONNECT is supported, without
// authentication.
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

// socksReader reads the fields of a handshake. It never reads ahead, because the client's data
// follows. After an error, every field reads as zeros.
type socksReader struct {
	from io.Reader
	err  error
}

func (r *socksReader) readBytes(n byte) []byte {
	field := make([]byte, n)
	if r.err == nil {
		_, r.err = io.ReadFull(r.from, field)
	}
	return field
}

// readLengthPrefixed reads a length byte, and then that many bytes.
func (r *socksReader) readLengthPrefixed() []byte { return r.readBytes(r.readBytes(1)[0]) }

// socksHandshake reads a client's request and returns its destination. It sends a refusal if the
// request is not supported; otherwise the caller must send the reply. It returns io.EOF if the
// connection fails.
func socksHandshake(c io.ReadWriter) (to forward.Address, err error) {
	r := &socksReader{from: c}
	if r.readBytes(1)[0] != socksVersion && r.err == nil {
		return to, errors.New("a client used another protocol than SOCKS5")
	}
	methods := r.readLengthPrefixed()
	if r.err != nil {
		return to, io.EOF
	} else if bytes.IndexByte(methods, methodNone) < 0 {
		_, _ = c.Write([]byte{socksVersion, methodUnacceptable})
		return to, errors.New("a SOCKS client insisted on authentication, which this proxy does not use")
	}
	_, r.err = c.Write([]byte{socksVersion, methodNone})

	head := r.readBytes(4) // version, command, reserved, address type
	switch kind := head[3]; {
	case kind == addressIPv4:
		to.Host = netip.AddrFrom4([4]byte(r.readBytes(4))).String()
	case kind == addressIPv6:
		to.Host = netip.AddrFrom16([16]byte(r.readBytes(16))).String()
	case kind == addressName:
		to.Host = string(r.readLengthPrefixed())
	case r.err == nil:
		writeSOCKSReply(c, replyBadAddressType)
		return to, errors.New("a SOCKS client sent an unknown type of address")
	}
	to.Port = binary.BigEndian.Uint16(r.readBytes(2))

	switch {
	case r.err != nil:
		return to, io.EOF
	case head[0] != socksVersion || head[1] != socksConnect:
		writeSOCKSReply(c, replyBadCommand)
		return to, errors.New("a SOCKS client asked for a command other than CONNECT")
	}
	return to, nil
}

func writeSOCKSReply(c io.Writer, code byte) {
	_, _ = c.Write([]byte{socksVersion, code, 0, addressIPv4, 0, 0, 0, 0, 0, 0}) // the next read notices a broken connection
}

// socksReplyCode returns the reply code for the result of a dial.
func socksReplyCode(err error) byte {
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
