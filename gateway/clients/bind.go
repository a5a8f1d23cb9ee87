package clients

import (
	"encoding/binary"
	"errors"
	"net"
	"time"

	"github.com/tailscale/wireguard-go/conn"
	"github.com/tailscale/wireguard-go/device"
)

// socketBuffer holds bursts while the window is full. The system may allow less.
const socketBuffer = 4 << 20

var errNoEndpoint = errors.New("the client has no known address")

// bind is the encrypted side of the device: a conn.Bind on one UDP socket. Tailscale's
// wireguard-go never learns a peer's address from its packets, so the bind does.
type bind struct {
	socket            *net.UDPConn
	roster            func() *roster
	inbound, outbound *window
	initiated         func(*client)
	macs              device.CookieChecker
	handshakes        handshakes
	control           [128]byte // for receive
}

func newBind(socket *net.UDPConn, key [32]byte, roster func() *roster, outbound *window, initiated func(*client)) *bind {
	b := &bind{socket: socket, roster: roster, inbound: newWindow(), outbound: outbound, initiated: initiated}
	b.macs.Init(key)
	_ = socket.SetReadBuffer(socketBuffer)
	_ = socket.SetWriteBuffer(socketBuffer)
	askForDestinations(socket)
	return b
}

func (b *bind) port() uint16 {
	at, _ := b.socket.LocalAddr().(*net.UDPAddr)
	return at.AddrPort().Port()
}

// Open implements conn.Bind.
func (b *bind) Open(uint16) ([]conn.ReceiveFunc, uint16, error) {
	return []conn.ReceiveFunc{b.receive}, b.port(), nil
}

// Close leaves the socket to wireGuard.close: the device also calls it before Open.
func (*bind) Close() error                                { return nil }
func (*bind) SetMark(uint32) error                        { return errors.ErrUnsupported }
func (*bind) ParseEndpoint(string) (conn.Endpoint, error) { return nil, errors.ErrUnsupported }
func (*bind) BatchSize() int                              { return 1 }

func (b *bind) receive(bufs [][]byte, sizes []int, from []conn.Endpoint) (int, error) {
	n, control, _, remote, err := b.socket.ReadMsgUDPAddrPort(bufs[0], b.control[:])
	if err != nil {
		return 0, err
	}
	if n < device.MinMessageSize {
		return 0, nil
	}
	message := bufs[0][:n]
	d := datagram{path: path{remote, destination(b.control[:control])}, bind: b, index: field(message, firstIndex), at: time.Now()}
	if !b.admit(message, &d) {
		return 0, nil
	}
	sizes[0], from[0] = n, &d
	return 1, nil
}

// admit keeps strangers' datagrams from taking buffers, and waits for room for data.
// Handshakes have a queue of their own, which WireGuard defends with cookies.
func (b *bind) admit(message []byte, d *datagram) bool {
	switch field(message, messageType) {
	case device.MessageInitiationType, device.MessageResponseType:
		return len(message) <= device.MessageInitiationSize && b.macs.CheckMAC1(message)
	case device.MessageCookieReplyType:
		return b.handshakes.owner(d.index) != nil
	case device.MessageTransportType:
		if c := b.handshakes.owner(d.index); c != nil && c.expect(d.at) {
			d.round = b.inbound.enter()
			return true
		}
	}
	return false
}

// Send implements conn.Bind.
func (b *bind) Send(bufs [][]byte, to conn.Endpoint, offset int) (err error) {
	for _, buf := range bufs {
		message := buf[offset:]
		if d := b.inReplyTo(message, to); d != nil {
			_, _, err = b.socket.WriteMsgUDPAddrPort(message, sendFrom(d.local), d.remote)
		} else {
			err = errNoEndpoint
		}
		if field(message, messageType) == device.MessageTransportType && len(message) > device.MessageKeepaliveSize {
			b.outbound.leave(binary.LittleEndian.Uint64(buf)) // see link.Read
		}
	}
	return err
}

// inReplyTo is the datagram whose path a message takes back, or nil.
func (b *bind) inReplyTo(message []byte, to conn.Endpoint) *datagram {
	if d, ok := to.(*datagram); ok { // a cookie instead of a handshake
		return d
	}
	peer, _ := to.(roaming)
	c := b.roster().byKey[peer.key]
	if c == nil {
		return nil
	}
	switch field(message, messageType) {
	case device.MessageInitiationType:
		b.handshakes.issue(field(message, firstIndex), c)
	case device.MessageResponseType:
		b.handshakes.issue(field(message, firstIndex), c)
		c.unanswered.Store(false)
		return b.handshakes.initiation(field(message, secondIndex))
	}
	return c.last.Load()
}

// Offsets in a WireGuard message (section 5.4 of its paper). The first index is the
// sender's in an initiation and a response, else the receiver's. Only a response has a
// second one, the receiver's.
const messageType, firstIndex, secondIndex = 0, 4, 8

func field(message []byte, offset int) uint32 { return binary.LittleEndian.Uint32(message[offset:]) }
