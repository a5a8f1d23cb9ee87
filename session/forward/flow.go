package forward

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"warren/internal/pktinfo"
)

const (
	// MaxFlows bounds the UDP flows of one forward. A new source displaces the one
	// that has been silent longest, since resolvers use a new port for every query.
	MaxFlows = 256
	// flowIdle ends a flow without datagrams (RFC 4787, REQ-5).
	flowIdle = 2 * time.Minute

	maxDatagram = math.MaxUint16
	lengthSize  = 2
	// The limits of one source's queue. Further datagrams are dropped, as by a full socket.
	queueLength = 512
	queueBytes  = 256 << 10
)

// flow presents the UDP datagrams between one pair of ports as a byte stream, in which each
// datagram is prefixed with its length, so that a TCP connection can carry them.
type flow struct {
	receive func() ([]byte, error) // valid until the next call
	send    func([]byte)           // may lose the datagram
	end     func()                 // wakes receive

	idle     *time.Timer
	lastUsed atomic.Int64 // Unix nanoseconds
	in       bytes.Buffer // the rest of a received datagram, for Read
	out      bytes.Buffer // written bytes that are not a whole datagram yet
}

func newFlow(receive func() ([]byte, error), send func([]byte), end func()) *flow {
	end = sync.OnceFunc(end)
	f := &flow{receive: receive, send: send, end: end, idle: time.AfterFunc(flowIdle, end)}
	f.markActive()
	return f
}

func (f *flow) markActive() {
	f.idle.Reset(flowIdle)
	f.lastUsed.Store(time.Now().UnixNano())
}

func (f *flow) Read(p []byte) (int, error) {
	if f.in.Len() == 0 {
		datagram, err := f.receive()
		if err != nil {
			return 0, err
		}

		f.markActive()
		f.in.Write(binary.BigEndian.AppendUint16(f.in.AvailableBuffer(), uint16(len(datagram))))
		f.in.Write(datagram)
	}
	return f.in.Read(p)
}

func (f *flow) Write(p []byte) (int, error) {
	f.out.Write(p)
	for f.out.Len() >= lengthSize {
		size := lengthSize + int(binary.BigEndian.Uint16(f.out.Bytes()))
		if f.out.Len() < size {
			break
		}

		f.markActive()
		f.send(f.out.Next(size)[lengthSize:])
	}
	return len(p), nil
}

// CloseWrite ends the flow: UDP has no half-close.
func (f *flow) CloseWrite() error { return f.Close() }

func (f *flow) Close() error {
	f.idle.Stop()
	f.end()
	return nil
}

// connectedFlow returns the flow of a connected UDP socket. If a datagram finds the port closed,
// such a socket reports that on the next call. The flow ignores this error and continues.
func connectedFlow(c net.Conn) io.ReadWriteCloser {
	buffer := make([]byte, maxDatagram)
	receive := func() ([]byte, error) {
		for {
			if n, err := c.Read(buffer); !errors.Is(err, errRefused) {
				return buffer[:n], err
			}
		}
	}

	send := func(datagram []byte) {
		if _, err := c.Write(datagram); errors.Is(err, errRefused) {
			_, _ = c.Write(datagram)
		}
	}
	return newFlow(receive, send, func() { _ = c.Close() })
}

// flowTable sorts the datagrams that a Listener receives by their source, and by the
// address that they were sent to.
type flowTable struct {
	start Handler // serves a new flow; does not block

	mu      sync.Mutex
	sources map[pktinfo.Path]*source // by remote and local address
}

// source is a flow and the datagrams that wait for it.
type source struct {
	*flow
	queue  chan []byte
	queued atomic.Int64 // bytes
}

// dispatchDatagram reads one datagram and queues it for its flow.
func (t *flowTable) dispatchDatagram(socket *pktinfo.Socket, buffer []byte) error {
	n, from, err := socket.Receive(buffer)
	if err != nil {
		return err
	}

	t.mu.Lock()
	s := t.sources[from]
	t.mu.Unlock()
	if s == nil {
		if stalest := t.flowToEvict(); stalest != nil {
			_ = stalest.Close()
		}
		s = t.addFlow(socket, from)
		t.start(s, from.Remote)
	}

	if s.queued.Load()+int64(n) <= queueBytes {
		select {
		case s.queue <- bytes.Clone(buffer[:n]):
			s.queued.Add(int64(n))
		default:
		}
	}
	return nil
}

// flowToEvict returns the flow that has been idle longest if the table is full, and otherwise nil.
func (t *flowTable) flowToEvict() (stalest *source) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.sources) < MaxFlows {
		return nil
	}

	for _, s := range t.sources {
		if stalest == nil || s.lastUsed.Load() < stalest.lastUsed.Load() {
			stalest = s
		}
	}
	return stalest
}

func (t *flowTable) addFlow(socket *pktinfo.Socket, from pktinfo.Path) *source {
	s := &source{queue: make(chan []byte, queueLength)}
	ended := make(chan struct{})

	receive := func() ([]byte, error) {
		select {
		case datagram := <-s.queue:
			s.queued.Add(-int64(len(datagram)))
			return datagram, nil
		case <-ended:
			return nil, net.ErrClosed
		}
	}
	send := func(datagram []byte) { _ = socket.Reply(datagram, from) }
	s.flow = newFlow(receive, send, func() {
		close(ended)
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.sources, from)
	})

	t.mu.Lock()
	defer t.mu.Unlock()
	t.sources[from] = s
	return s
}
