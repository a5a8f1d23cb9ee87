package clients

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"

	"warren/internal/pktinfo"
)

// socketBufferSize lets the socket hold bursts while the window is full. The system may grant less.
const socketBufferSize = 4 << 20

// bind is the encrypted side of the WireGuard device: a conn.Bind on one UDP socket. It replaces
// wireguard-go's own bind, which listens on all addresses and cannot be made to wait for room in
// the window.
type bind struct {
	socket            *pktinfo.Socket
	inbound, outbound *window
	macChecker        device.CookieChecker
}

func newBind(socket *net.UDPConn, publicKey [32]byte, inbound, outbound *window) *bind {
	b := &bind{socket: pktinfo.New(socket), inbound: inbound, outbound: outbound}
	b.macChecker.Init(publicKey)
	_ = socket.SetReadBuffer(socketBufferSize)
	_ = socket.SetWriteBuffer(socketBufferSize)
	return b
}

func (b *bind) port() uint16 {
	local, _ := b.socket.LocalAddr().(*net.UDPAddr)
	return local.AddrPort().Port()
}

// Open implements conn.Bind.
func (b *bind) Open(uint16) ([]conn.ReceiveFunc, uint16, error) {
	return []conn.ReceiveFunc{b.receive}, b.port(), nil
}

// Close does nothing, because the device also calls it before Open. The socket is closed by
// wireGuard.close.
func (*bind) Close() error                                { return nil }
func (*bind) SetMark(uint32) error                        { return errors.ErrUnsupported }
func (*bind) ParseEndpoint(string) (conn.Endpoint, error) { return nil, errors.ErrUnsupported }
func (*bind) BatchSize() int                              { return 1 }

// receive is the bind's conn.ReceiveFunc. It reads one datagram, and returns a count of 0 if it
// drops the datagram.
func (b *bind) receive(bufs [][]byte, sizes []int, from []conn.Endpoint) (int, error) {
	n, path, err := b.socket.Receive(bufs[0])
	if err != nil || n < device.MinMessageSize || !b.admitMessage(bufs[0][:n]) {
		return 0, err
	}
	sizes[0], from[0] = n, endpoint(path)
	return 1, nil
}

// admitMessage reports whether a message should be passed to the device. It keeps strangers'
// datagrams from taking up buffers.
//
// A data message first waits for room in the window. A handshake does not wait: handshakes have a
// queue of their own, which WireGuard defends with cookies. A cookie reply is dropped, because
// anybody can forge one and clients begin their handshakes themselves.
func (b *bind) admitMessage(message []byte) bool {
	switch binary.LittleEndian.Uint32(message) {
	case device.MessageInitiationType, device.MessageResponseType:
		return len(message) <= device.MessageInitiationSize && b.macChecker.CheckMAC1(message)
	case device.MessageTransportType:
		b.inbound.acquireSlot(message)
		return true
	}
	return false
}

// Send implements conn.Bind.
func (b *bind) Send(bufs [][]byte, to conn.Endpoint) (err error) {
	path, ok := to.(endpoint)
	if !ok {
		return conn.ErrWrongEndpointType
	}
	for _, message := range bufs {
		b.outbound.releaseAfter(message, func() { err = b.socket.Reply(message, pktinfo.Path(path)) })
	}
	return err
}

// endpoint implements conn.Endpoint. It includes the gateway's local address, because a client's
// NAT accepts replies only from the address that the client dialled.
type endpoint pktinfo.Path

func (endpoint) ClearSrc()             {} // Socket.Reply copes with a vanished address
func (e endpoint) SrcToString() string { return e.Local.String() }
func (e endpoint) DstToString() string { return e.Remote.String() }
func (e endpoint) DstToBytes() []byte  { return e.Remote.AppendTo(nil) }
func (e endpoint) DstIP() netip.Addr   { return e.Remote.Addr() }
func (e endpoint) SrcIP() netip.Addr   { return e.Local }
