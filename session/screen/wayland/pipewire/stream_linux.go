package pipewire

import (
	"context"
	"errors"
	"fmt"
	"image"
	"os"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"warren/session/screen"
	"warren/session/screen/raster"
	"warren/session/screen/wayland/internal/fdconn"
)

// The events that a stream handles.
const (
	onCorePing      = 2
	onCoreError     = 3
	onCoreRemoveID  = 4
	onCoreBoundID   = 5
	onCoreAddMemory = 6

	onTransport      = 0
	onPortSetParam   = 7
	onPortUseBuffers = 8
	onPortSetIO      = 9
	onSetActivation  = 10
)

const (
	messageHeaderSize = 16
	invalidID         = ^uint32(0)
)

var errUnlinked = errors.New("PipeWire has ended the stream")

// Sink receives a stream's frames and cursor. Picture may be called concurrently with the other
// two.
type Sink struct {
	// Picture gets the newest picture, whose pixels are valid until it returns.
	Picture func(raster.Picture)
	// Pointer gets the pointer's position, and Cursor its shape. They must not block.
	Pointer func(image.Point)
	Cursor  func(screen.Cursor)
}

// stream is one connection to a PipeWire server, in whose media graph this client is a node that
// receives a compositor's screen. The socket only sets things up: the server sends blocks of shared
// memory, and says which areas of them hold the frame buffers and the scheduling state. Frames then
// arrive in that memory, in cycles that an eventfd announces.
//
// The goroutine that reads the server's messages owns the fields above mu.
type stream struct {
	socket   *fdconn.Conn
	size     image.Point
	sequence uint32              // of the last request
	serial   uint32              // the flag that describePort flips for each update
	nodeID   uint32              // the node's global ID
	memory   map[uint32]*os.File // the blocks of shared memory, by ID
	mapped   [][]byte
	writeErr error         // the first failure to send a request
	wakeUp   chan *os.File // the eventfd that begins each cycle

	mu    sync.Mutex
	graph graph // the mapped areas that each cycle uses
}

// Capture connects to the PipeWire server at path, and passes the video of a PipeWire node to sink
// until ctx or the stream ends. The video must have the given size. Capture never returns nil.
func Capture(ctx context.Context, path string, node uint32, size image.Point, sink Sink) error {
	socket, err := fdconn.Dial(ctx, path)
	if err != nil {
		return fmt.Errorf("connect to PipeWire: %w", err)
	}

	s := &stream{socket: socket, size: size, memory: map[uint32]*os.File{}, wakeUp: make(chan *os.File, 1)}
	s.graph.followers = map[uint32]follower{}
	defer s.close()

	pictures := make(chan raster.Picture, 1)
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	g.Go(func() error {
		s.createNode(node)
		return s.handleMessages()
	})
	g.Go(func() error { return s.runCycles(ctx, pictures, sink) })

	// Pictures are passed on outside the cycle, since the compositor does not wait for a late one.
	g.Go(func() error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case p := <-pictures:
				sink.Picture(p)
			}
		}
	})
	return g.Wait()
}

func (s *stream) close() {
	s.socket.Close()
	for _, area := range s.mapped {
		_ = unix.Munmap(area) // fails only if nothing was mapped
	}
	for _, f := range s.memory {
		f.Close()
	}
	for _, f := range s.graph.followers {
		f.wakeUp.Close()
	}
}

func (s *stream) send(object, method uint32, fields ...[]byte) {
	const noFiles = 0
	body := encodePOD(podStruct, fields...)
	s.sequence++
	if s.writeErr == nil {
		s.writeErr = s.socket.Write(append(packUint32s(object, method<<24|uint32(len(body)), s.sequence, noFiles), body...))
	}
}

// message is an event with its values and files.
type message struct {
	podReader
	object, event uint32
	files         []*os.File
}

// takeFile reads an Fd, and removes and returns its file. It returns nil if there is none.
func (m *message) takeFile() *os.File {
	index := m.readNumber()
	if index >= uint32(len(m.files)) {
		return nil
	}
	f := m.files[index]
	m.files[index] = nil
	return f
}

func (s *stream) handleMessages() error {
	for s.writeErr == nil {
		m, err := s.readMessage()
		if err != nil {
			return fmt.Errorf("read from PipeWire: %w", err)
		}

		switch m.object {
		case coreObject:
			err = s.onCore(m)
		case nodeObject:
			err = s.onNode(m)
		}

		for _, unused := range m.files {
			unused.Close()
		}
		if err != nil || m.err != nil {
			return errors.Join(err, m.err)
		}
	}
	return fmt.Errorf("write to PipeWire: %w", s.writeErr)
}

func (s *stream) readMessage() (*message, error) {
	header, err := s.socket.Next(messageHeaderSize)
	if err != nil {
		return nil, err
	}
	body, err := s.socket.Next(int(uint32At(header, 4) & 0xffffff))
	if err != nil {
		return nil, err
	}

	m := &message{podReader: podReader{rest: body}, object: uint32At(header, 0), event: uint32At(header, 4) >> 24}
	_, m.rest = m.next() // the struct that holds all values
	for range uint32At(header, 12) {
		f, err := s.socket.File()
		if err != nil {
			return nil, err
		}
		m.files = append(m.files, f)
	}
	return m, nil
}

func (s *stream) onCore(m *message) error {
	switch m.event {
	case onCorePing:
		s.send(coreObject, corePong, encodeInt(m.readNumber()), encodeInt(m.readNumber()))
	case onCoreError:
		m.skip(3) // object, sequence number and errno
		return fmt.Errorf("PipeWire reports: %s", m.readString())
	case onCoreRemoveID:
		if m.readNumber() == nodeObject {
			return errUnlinked
		}
	case onCoreBoundID:
		if m.readNumber() == nodeObject {
			s.nodeID = m.readNumber()
		}
	case onCoreAddMemory:
		block := m.readNumber()
		m.skip(1) // its type
		s.memory[block].Close()
		s.memory[block] = m.takeFile()
	}
	return nil
}

func (s *stream) onNode(m *message) error {
	if m.event == onPortSetParam {
		s.setFormat(m)
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch m.event {
	case onTransport:
		return s.setTransport(m)
	case onPortUseBuffers:
		return s.useBuffers(m)
	case onPortSetIO:
		return s.setIO(m)
	case onSetActivation:
		return s.setFollower(m)
	}
	return nil
}

// setFormat confirms the video format that the server has chosen or cleared.
func (s *stream) setFormat(m *message) {
	m.skip(2) // direction and port
	if m.readNumber() != paramFormat {
		return
	}

	m.skip(1) // flags
	kind, format := m.next()
	const objectHeaderSize = 8
	if kind != podObject || len(format) < objectHeaderSize {
		s.describePort(nil)
		return
	}
	s.describePort(format[objectHeaderSize:])
}

// setTransport maps the node's scheduling state, and hands its eventfd to runCycles.
func (s *stream) setTransport(m *message) (err error) {
	wakeUp := m.takeFile()
	m.skip(1) // an eventfd that only drivers use
	s.graph.activation, err = s.mapArea(m, activationSize)
	if err != nil {
		return err
	}

	select {
	case s.wakeUp <- wakeUp:
		return nil
	default:
		return errUnlinked
	}
}

// setIO maps the area in which each cycle names its buffer. The server removes the area when it
// unlinks the stream.
func (s *stream) setIO(m *message) (err error) {
	m.skip(3) // direction, port and mix
	if m.readNumber() != ioBuffers {
		return nil
	}

	s.graph.io, err = s.mapArea(m, ioSize)
	if s.graph.io == nil && s.graph.receivedBuffer {
		return errUnlinked
	}
	return err
}

// setFollower adds or removes a node that waits for this one in each cycle.
func (s *stream) setFollower(m *message) error {
	node := m.readNumber()
	wakeUp := m.takeFile()
	s.graph.followers[node].wakeUp.Close()
	delete(s.graph.followers, node)

	activation, err := s.mapArea(m, activationSize)
	if activation == nil || node == s.nodeID {
		wakeUp.Close()
		return err
	}
	s.graph.followers[node] = follower{activation, wakeUp}
	return nil
}

// useBuffers maps the frame buffers. Replacing them after the first frame ends the stream.
func (s *stream) useBuffers(m *message) error {
	if s.graph.receivedBuffer {
		return errUnlinked
	}

	m.skip(4) // direction, port, mix and flags
	s.graph.buffers = nil
	for range m.readNumber() {
		b, err := s.readBuffer(m)
		if err != nil {
			return err
		}
		s.graph.buffers = append(s.graph.buffers, b)
	}
	return nil
}

// readBuffer maps a buffer. Its area holds all its metadata, and then a chunk for each block of
// pixels.
func (s *stream) readBuffer(m *message) (b buffer, err error) {
	area, err := s.mapArea(m, chunkSize)
	if area == nil {
		return b, errors.Join(errShort, err)
	}

	for range m.readNumber() {
		kind := m.readNumber()
		size := int(m.readNumber())
		if m.err != nil || alignTo8(size) > len(area)-chunkSize {
			return b, errShort
		}
		switch kind {
		case metaHeader:
			b.header = area[:size]
		case metaCursor:
			b.cursor = area[:size]
		}
		area = area[alignTo8(size):]
	}
	b.chunk = area[:chunkSize]

	const dataMemID = 4
	blocks := m.readNumber()
	kind := m.readNumber()
	if blocks != 1 || kind != dataMemID {
		return b, fmt.Errorf("PipeWire offers %d blocks of pixels of type %d instead of one in shared memory", blocks, kind)
	}

	block := m.readNumber()
	m.skip(1) // flags
	b.pixels, err = s.mapBlock(block, m.readNumber(), m.readNumber(), unix.PROT_READ)
	return b, err
}

// mapArea reads a block's ID, an offset and a size, and maps that area for writing. It returns nil
// if the message names no block.
func (s *stream) mapArea(m *message, minSize uint32) ([]byte, error) {
	block := m.readNumber()
	offset := m.readNumber()
	size := m.readNumber()
	switch {
	case block == invalidID:
		return nil, nil
	case size < minSize || offset%4 != 0:
		return nil, errShort
	}
	return s.mapBlock(block, offset, size, unix.PROT_READ|unix.PROT_WRITE)
}

func (s *stream) mapBlock(block, offset, size uint32, protection int) ([]byte, error) {
	inPage := int(offset) % os.Getpagesize()
	area, err := unix.Mmap(int(s.memory[block].Fd()), int64(offset)-int64(inPage), inPage+int(size), protection, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map PipeWire's memory: %w", err)
	}
	s.mapped = append(s.mapped, area)
	return area[inPage:], nil
}
