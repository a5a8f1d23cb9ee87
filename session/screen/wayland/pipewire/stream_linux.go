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
	invalid           = ^uint32(0)
)

var errUnlinked = errors.New("PipeWire has ended the stream")

// Sink takes what a stream shows. Picture may be called at the same time as the other two.
type Sink struct {
	// Picture gets the newest picture, whose pixels are valid until it returns.
	Picture func(raster.Picture)
	// Pointer gets the pointer's place, and Cursor its shape. They must not block.
	Pointer func(image.Point)
	Cursor  func(screen.Cursor)
}

// stream is one connection. The goroutine that reads its messages owns the fields above mu.
type stream struct {
	socket   *fdconn.Conn
	size     image.Point
	sequence uint32
	serial   uint32
	self     uint32 // the node's global ID
	memory   map[uint32]*os.File
	mapped   [][]byte
	failed   error         // of a request
	wakeUp   chan *os.File // the eventfd that begins each cycle

	mu    sync.Mutex
	graph graph
}

// Capture shows the video of a node of the server at path, until ctx or the stream ends. The
// video has to have the given size. Capture never returns nil.
func Capture(ctx context.Context, path string, node uint32, size image.Point, sink Sink) error {
	socket, err := fdconn.Dial(ctx, path)
	if err != nil {
		return fmt.Errorf("connect to PipeWire: %w", err)
	}
	s := &stream{socket: socket, size: size, memory: map[uint32]*os.File{}, wakeUp: make(chan *os.File, 1)}
	s.graph.followers = map[uint32]follower{}
	defer s.free()
	pictures := make(chan raster.Picture, 1)
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	g.Go(func() error {
		s.createNode(node)
		return s.read()
	})
	g.Go(func() error { return s.cycle(ctx, pictures, sink) })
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

func (s *stream) free() {
	s.socket.Close()
	for _, area := range s.mapped {
		_ = unix.Munmap(area) // it fails only for what is not mapped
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
	body := pod(podStruct, fields...)
	s.sequence++
	if s.failed == nil {
		s.failed = s.socket.Write(append(uint32s(object, method<<24|uint32(len(body)), s.sequence, noFiles), body...))
	}
}

// message is an event with its values and files.
type message struct {
	values
	object, event uint32
	files         []*os.File
}

// file reads an Fd and takes its file, or nil.
func (m *message) file() *os.File {
	index := m.number()
	if index >= uint32(len(m.files)) {
		return nil
	}
	f := m.files[index]
	m.files[index] = nil
	return f
}

func (s *stream) read() error {
	for s.failed == nil {
		m, err := s.receive()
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
	return fmt.Errorf("write to PipeWire: %w", s.failed)
}

func (s *stream) receive() (*message, error) {
	header, err := s.socket.Next(messageHeaderSize)
	if err != nil {
		return nil, err
	}
	body, err := s.socket.Next(int(word(header, 4) & 0xffffff))
	if err != nil {
		return nil, err
	}
	m := &message{values: values{rest: body}, object: word(header, 0), event: word(header, 4) >> 24}
	_, m.rest = m.next() // the struct that holds all values
	for range word(header, 12) {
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
		s.send(coreObject, corePong, integer(m.number()), integer(m.number()))
	case onCoreError:
		m.skip(3) // object, sequence number and errno
		return fmt.Errorf("PipeWire reports: %s", m.text())
	case onCoreRemoveID:
		if m.number() == nodeObject {
			return errUnlinked
		}
	case onCoreBoundID:
		if m.number() == nodeObject {
			s.self = m.number()
		}
	case onCoreAddMemory:
		block := m.number()
		m.skip(1) // its type
		s.memory[block].Close()
		s.memory[block] = m.file()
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

func (s *stream) setFormat(m *message) {
	m.skip(2) // direction and port
	if m.number() != paramFormat {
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

func (s *stream) setTransport(m *message) (err error) {
	wakeUp := m.file()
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

// setIO maps the area in which each cycle names its buffer. The server takes it away with the link.
func (s *stream) setIO(m *message) (err error) {
	m.skip(3) // direction, port and mix
	if m.number() != ioBuffers {
		return nil
	}
	s.graph.io, err = s.mapArea(m, ioSize)
	if s.graph.io == nil && s.graph.began {
		return errUnlinked
	}
	return err
}

// setFollower adds or removes a node that waits for this one in each cycle.
func (s *stream) setFollower(m *message) error {
	node := m.number()
	wakeUp := m.file()
	s.graph.followers[node].wakeUp.Close()
	delete(s.graph.followers, node)
	activation, err := s.mapArea(m, activationSize)
	if activation == nil || node == s.self {
		wakeUp.Close()
		return err
	}
	s.graph.followers[node] = follower{activation, wakeUp}
	return nil
}

func (s *stream) useBuffers(m *message) error {
	if s.graph.began {
		return errUnlinked
	}
	m.skip(4) // direction, port, mix and flags
	s.graph.buffers = nil
	for range m.number() {
		b, err := s.readBuffer(m)
		if err != nil {
			return err
		}
		s.graph.buffers = append(s.graph.buffers, b)
	}
	return nil
}

// readBuffer maps a buffer. Its area holds all its metadata, and then a chunk for each block of pixels.
func (s *stream) readBuffer(m *message) (b buffer, err error) {
	area, err := s.mapArea(m, chunkSize)
	if area == nil {
		return b, errors.Join(errShort, err)
	}
	for range m.number() {
		kind := m.number()
		size := int(m.number())
		if m.err != nil || aligned(size) > len(area)-chunkSize {
			return b, errShort
		}
		switch kind {
		case metaHeader:
			b.header = area[:size]
		case metaCursor:
			b.cursor = area[:size]
		}
		area = area[aligned(size):]
	}
	b.chunk = area[:chunkSize]
	const dataMemID = 4
	blocks := m.number()
	kind := m.number()
	if blocks != 1 || kind != dataMemID {
		return b, fmt.Errorf("PipeWire offers %d blocks of pixels of type %d instead of one in shared memory", blocks, kind)
	}
	block := m.number()
	m.skip(1) // flags
	b.pixels, err = s.mapBlock(block, m.number(), m.number(), unix.PROT_READ)
	return b, err
}

// mapArea reads a block's ID, an offset and a size, and maps that area for writing. It returns nil
// if the message names no block.
func (s *stream) mapArea(m *message, least uint32) ([]byte, error) {
	block := m.number()
	offset := m.number()
	size := m.number()
	switch {
	case block == invalid:
		return nil, nil
	case size < least || offset%4 != 0:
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
