package pipewire

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"image"
	"os"
	"slices"
	"sync/atomic"
	"unsafe"

	"warren/session/screen"
	"warren/session/screen/raster"
)

// A Wayland compositor (GNOME's Mutter or KDE's KWin) streams its screen through PipeWire, in which
// both it and this client are nodes of a graph. The graph runs in cycles: each node is woken by an
// eventfd, does its work, and wakes the nodes that follow it. The frames are in a fixed set of
// shared buffers, which the compositor reuses.

// Sizes of structures in shared memory, and offsets of their fields.
const (
	// struct pw_node_activation, as far as it is used
	activationStatus  = 0
	activationResult  = 8
	activationPending = 16
	activationSize    = 20

	// struct spa_io_buffers
	ioStatus = 0
	ioBuffer = 4
	ioSize   = 8

	// struct spa_chunk
	chunkOffset = 0
	chunkBytes  = 4
	chunkStride = 8
	chunkFlags  = 12
	chunkSize   = 16

	// struct spa_meta_header
	headerTime     = 8
	headerSequence = 24
	headerSize     = 32

	// struct spa_meta_cursor
	cursorID       = 0
	cursorPosition = 8
	cursorHotspot  = 16
	cursorBitmap   = 24
	cursorSize     = 28

	// struct spa_meta_bitmap
	bitmapFormat = 0
	bitmapSides  = 4
	bitmapStride = 12
	bitmapPixels = 16
)

// The values of those fields.
const (
	nodeTriggered = 1
	nodeAwake     = 2
	nodeFinished  = 3

	needData = 1
	haveData = 2

	chunkCorrupted = 1
)

// graph is the shared memory through which a PipeWire node takes part in the processing cycles that
// deliver video frames.
type graph struct {
	activation     []byte              // this node's scheduling state
	io             []byte              // names the buffer of the current cycle
	followers      map[uint32]follower // by node ID
	buffers        []buffer
	receivedBuffer bool // a buffer has arrived
}

// follower is a node that runs once all nodes before it have finished.
type follower struct {
	activation []byte
	wakeUp     *os.File
}

// buffer is the shared memory of one frame.
type buffer struct {
	header []byte // metadata with the stamp
	cursor []byte // metadata with the pointer's position and shape
	chunk  []byte // says where in pixels the frame is
	pixels []byte
	stamp  stamp // the header's stamp when the buffer was last read
}

// stamp tells the contents of a buffer apart. Mutter gives each a new time. KWin numbers them, and
// keeps the time of the last picture when only the pointer moves.
type stamp struct{ time, sequence uint64 }

func (b *buffer) readStamp() stamp {
	if len(b.header) < headerSize {
		return stamp{}
	}
	return stamp{binary.NativeEndian.Uint64(b.header[headerTime:]), binary.NativeEndian.Uint64(b.header[headerSequence:])}
}

// runCycles takes the new buffers each time the node is woken. Only the newest picture waits in
// pictures.
func (s *stream) runCycles(ctx context.Context, pictures chan raster.Picture, sink Sink) error {
	var wakeUp *os.File
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case wakeUp = <-s.wakeUp:
	}
	defer wakeUp.Close()
	defer context.AfterFunc(ctx, func() { wakeUp.Close() })()

	count := make([]byte, 8)
	for {
		if _, err := wakeUp.Read(count); err != nil {
			return fmt.Errorf("wait for PipeWire: %w", err)
		}
		s.mu.Lock()
		arrived := s.graph.processCycle()
		s.mu.Unlock()
		for _, b := range arrived {
			b.deliverContent(s.size, pictures, sink)
		}
	}
}

// deliverContent replaces any waiting picture with the buffer's, and passes its cursor to sink.
func (b buffer) deliverContent(size image.Point, pictures chan raster.Picture, sink Sink) {
	if p, ok := b.toPicture(size); ok {
		select {
		case <-pictures:
		default:
		}
		pictures <- p
	}

	if uint32At(b.cursor, cursorID) == 0 { // no cursor data
		return
	}
	sink.Pointer(pointAt(b.cursor, cursorPosition))
	if c, ok := cursorOf(b.cursor); ok {
		sink.Cursor(c)
	}
}

// takeNewBuffers returns the buffers that have a new stamp, the oldest first. A buffer without a
// stamp counts as new if this cycle names it as currentID. All buffers are checked because a
// compositor does not wait for a cycle to end: a buffer that only moves the pointer can take the
// place of the last picture before this node wakes.
func (g *graph) takeNewBuffers(currentID uint32) (fresh []buffer) {
	for i := range g.buffers {
		b := &g.buffers[i]
		latest := b.readStamp()
		isUnstampedCurrent := latest == (stamp{}) && uint32(i) == currentID
		if latest != b.stamp || isUnstampedCurrent {
			b.stamp = latest
			fresh = append(fresh, *b)
		}
	}

	slices.SortStableFunc(fresh, func(a, b buffer) int {
		return cmp.Or(cmp.Compare(a.stamp.time, b.stamp.time), cmp.Compare(a.stamp.sequence, b.stamp.sequence))
	})
	return fresh
}

// processCycle does the node's part of a cycle, and returns the buffers that have arrived.
func (g *graph) processCycle() []buffer {
	atomicField(g.activation, activationStatus).Store(nodeAwake)
	currentID := invalidID
	// Leaving the buffer's ID in the I/O area hands the buffer back.
	if g.io != nil && atomicField(g.io, ioStatus).CompareAndSwap(haveData, needData) {
		currentID = uint32At(g.io, ioBuffer)
	}
	arrived := g.takeNewBuffers(currentID)
	g.receivedBuffer = g.receivedBuffer || len(arrived) > 0

	// Finish, and wake each follower that was waiting only for this node.
	atomicField(g.activation, activationResult).Store(needData)
	atomicField(g.activation, activationStatus).Store(nodeFinished)
	for _, f := range g.followers {
		if atomicField(f.activation, activationPending).Add(-1) == 0 {
			atomicField(f.activation, activationStatus).Store(nodeTriggered)
			_, _ = f.wakeUp.Write(binary.NativeEndian.AppendUint64(nil, 1)) // the server reports a node that is gone
		}
	}
	return arrived
}

func atomicField(area []byte, offset int) *atomic.Int32 {
	return (*atomic.Int32)(unsafe.Pointer(&area[offset]))
}

func pointAt(b []byte, offset int) image.Point {
	return image.Pt(int(int32(uint32At(b, offset))), int(int32(uint32At(b, offset+4))))
}

// toPicture returns the buffer's pixels. A buffer that only moves the pointer has none.
func (b buffer) toPicture(size image.Point) (raster.Picture, bool) {
	if uint32At(b.chunk, chunkBytes) == 0 || uint32At(b.chunk, chunkFlags)&chunkCorrupted != 0 {
		return raster.Picture{}, false
	}
	return pictureIn(b.pixels, uint32At(b.chunk, chunkOffset), uint32At(b.chunk, chunkStride), size)
}

// pictureIn returns the picture at an offset of an area, if the picture fits within the area.
func pictureIn(area []byte, offset, stride uint32, size image.Point) (raster.Picture, bool) {
	const longestSide = 1 << 16
	isEmpty := size.X < 1 || size.Y < 1
	if isEmpty || size.Y > longestSide || size.X > int(stride/4) {
		return raster.Picture{}, false
	}
	if int(offset)+int(stride)*(size.Y-1)+4*size.X > len(area) {
		return raster.Picture{}, false
	}
	return raster.Picture{Pix: area[offset:], Stride: int(stride), Size: size}, true
}

// cursorOf reads the shape in a cursor's metadata, which has one only when it has changed.
func cursorOf(meta []byte) (c screen.Cursor, changed bool) {
	at := uint32At(meta, cursorBitmap)
	if at < cursorSize || at > uint32(len(meta)) {
		return c, false
	}

	bitmap := meta[at:]
	format := uint32At(bitmap, bitmapFormat)
	p, ok := pictureIn(bitmap, uint32At(bitmap, bitmapPixels), uint32At(bitmap, bitmapStride), pointAt(bitmap, bitmapSides))
	knownFormat := format == formatRGBA || format == formatBGRA
	if !ok || !knownFormat {
		return c, true // the pointer is hidden
	}

	c = screen.Cursor{Size: p.Size, Hot: pointAt(meta, cursorHotspot)}
	for y := range p.Size.Y {
		for row := p.Row(image.Rectangle{Max: p.Size}, y); len(row) > 0; row = row[4:] {
			pixel := [4]byte(row)
			if format == formatBGRA {
				pixel[0], pixel[2] = pixel[2], pixel[0]
			}
			// The compositor's colours are multiplied by their alpha.
			for _, colour := range pixel[:3] {
				c.RGBA = append(c.RGBA, byte(min(255, 255*int(colour)/max(1, int(pixel[3])))))
			}
			c.RGBA = append(c.RGBA, pixel[3])
		}
	}

	c.ID = crc32.ChecksumIEEE(c.RGBA)
	return c, true
}
