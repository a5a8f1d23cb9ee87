package broker

import (
	"context"
	"crypto/ed25519"
	"encoding/binary"
	"net/netip"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

const (
	// maxHelloGrace is the longest that Dial waits for the response to an EarlyHello.
	maxHelloGrace = 30 * time.Millisecond
	// maxQueuedHellos limits the datagrams that wait for the Broker.
	maxQueuedHellos = 16
)

// EarlyHello is a hello that travels as a datagram while the signalling channel is still being
// connected, which saves a round trip.
type EarlyHello struct {
	path   *path // receives the response; its tag is the hello's ID
	device netip.AddrPort
	sentAt time.Time
	repeat *time.Timer
}

// SendHello sends a technician's hello to the Hub at the address device. Pass the result to Dial,
// and close it afterwards.
func (h *Hub) SendHello(device netip.AddrPort, technician ed25519.PublicKey) (*EarlyHello, error) {
	p, err := h.openPath()
	if err != nil {
		return nil, err
	}

	request := &warrenv1.HelloRequest{Technician: technician, Id: uint32(p.tag)}
	h.sendMessage(helloTag, request, device)
	repeat := time.AfterFunc(repeatDelay, func() {
		if len(p.incoming) == 0 {
			h.sendMessage(helloTag, request, device)
		}
	})
	return &EarlyHello{path: p, device: device, sentAt: time.Now(), repeat: repeat}, nil
}

// Close stops waiting for the response.
func (e *EarlyHello) Close() {
	e.repeat.Stop()
	_ = e.path.Close()
}

// awaitResponse returns the device's response, or nil. The signalling channel has connected over
// the same route meanwhile, so a response that is not there yet arrives within the
// jitter, or is lost.
func (e *EarlyHello) awaitResponse() *warrenv1.HelloResponse {
	defer e.Close()

	jitter := time.Since(e.sentAt) / 8
	grace := min(jitter, maxHelloGrace)
	if grace < time.Millisecond && len(e.path.incoming) == 0 {
		return nil // another hello is quicker than a timer
	}

	select {
	case in := <-e.path.incoming:
		var response warrenv1.HelloResponse
		if in.from != e.device || proto.Unmarshal(*in.data, &response) != nil {
			return nil
		}
		return &response
	case <-time.After(grace):
		return nil
	}
}

// fetchNonce returns the device's response to the early hello, or else to one over Signal.
func (cfg DialConfig) fetchNonce(ctx context.Context) (*warrenv1.HelloResponse, error) {
	technician, _ := cfg.Key.Public().(ed25519.PublicKey)
	request := &warrenv1.HelloRequest{Technician: technician}
	if cfg.Hello != nil {
		if response := cfg.Hello.awaitResponse(); response != nil {
			return response, nil
		}
		request.Id = uint32(cfg.Hello.path.tag)
	}
	return cfg.Signal.Hello(ctx, request)
}

// helloDatagram is an EarlyHello as the device has received it.
type helloDatagram struct {
	request *warrenv1.HelloRequest
	from    netip.AddrPort
}

// queueHello passes a hello on to the Broker, or drops it.
func (h *Hub) queueHello(data []byte, from netip.AddrPort) {
	var request warrenv1.HelloRequest
	if proto.Unmarshal(data, &request) != nil || tag(request.GetId())&tagMark != tagMark {
		return
	}

	select {
	case h.hellos <- helloDatagram{&request, from}:
	default:
	}
}

// answerHello responds to an EarlyHello. It reports no error: after silence the technician's node
// asks again over the signalling channel.
func (b *Broker) answerHello(ctx context.Context, hello helloDatagram) {
	// A datagram's source can be forged from the device's LAN, so it must never evict a nonce.
	if b.cfg.Identify == nil || b.nonces.isCrowded(b.cfg.Now()) {
		return
	}
	from, isPeer := b.cfg.Identify(hello.from.Addr())
	if !isPeer {
		return
	}

	if response, err := b.Hello(ctx, from, hello.request); err == nil {
		b.cfg.Hub.sendMessage(tag(hello.request.GetId()), response, hello.from)
	}
}

// sendMessage sends m as one packet. A failure is treated as the packet's loss.
func (h *Hub) sendMessage(t tag, m proto.Message, to netip.AddrPort) {
	packet := binary.BigEndian.AppendUint32(nil, uint32(t))
	packet, err := proto.MarshalOptions{}.MarshalAppend(packet, m)
	if err == nil {
		_ = h.sendPacket(packet, to)
	}
}
