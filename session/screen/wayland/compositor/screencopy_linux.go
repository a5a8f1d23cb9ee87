package compositor

import (
	"context"
	"fmt"
	"image"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"warren/internal/retry"
	"warren/session/screen/tiles"
	"warren/session/screen/wayland/wire"
	"warren/session/screen/words"
)

const (
	// Opcodes of wlr-screencopy and wl_shm. Names that begin with "on" are events.
	captureOutput       = 0
	frameDestroy        = 1
	frameCopyWithDamage = 2
	shmCreatePool       = 0
	poolCreateBuffer    = 0
	poolDestroy         = 1

	onFrameBuffer = 0
	onFrameFlags  = 1
	onFrameReady  = 2
	onFrameFailed = 3
	onFrameDamage = 4
	flagYInvert   = 1

	// retryDelay is the wait after a copy has failed, as it does while a monitor is off.
	retryDelay    = 250 * time.Millisecond
	probeInterval = time.Second
	// failuresWhenOff is how many copies fail in a row before the technician is told.
	failuresWhenOff = 8
)

// screencopy captures one output (monitor) with the wlr-screencopy protocol, each time it changes.
type screencopy struct {
	conn         *wire.Conn
	manager, shm wire.Object
	output       *output
	index        int  // the monitor's number for the sink
	sink         Sink // receives the frames, and messages for the remote technician
	// provokeFrame, if it is set, is called repeatedly until the first frame comes.
	provokeFrame func()

	layout           bufferLayout
	buffer           wire.Object
	pixels           []byte
	converter        converter
	sinkHasLastFrame bool
	failuresLeft     int // how many more copies may fail before the monitor counts as off
}

// bufferLayout is the buffer that the compositor asks for.
type bufferLayout struct {
	format pixelFormat
	size   image.Point
	stride int
}

// copyResult is the outcome of one copy.
type copyResult struct {
	ok, upsideDown bool
	damage         image.Rectangle // in the buffer
}

// run delivers frames until ctx ends or an error occurs. It retries failed copies.
func (c *screencopy) run(ctx context.Context) error {
	defer func() { _ = unix.Munmap(c.pixels) }() // fails only if nothing was mapped
	for {
		result, err := c.copyFrame(ctx)
		switch {
		case err != nil:
			return err
		case result.ok:
			c.deliverFrame(result)
			c.failuresLeft = failuresWhenOff
			c.provokeFrame = nil
		case !retry.Pause(ctx, retryDelay): // ctx has ended during the wait after a failed copy
			return context.Cause(ctx)
		default:
			c.failuresLeft-- // starts at 0, so a monitor that never worked is not reported here
			if c.failuresLeft == 0 {
				c.sink.Note(words.MonitorOff.Say(c.output.name))
			}
		}
		c.sinkHasLastFrame = result.ok
	}
}

// deliverFrame passes a frame to the sink. The changed area that the compositor reports is used
// only if the frame is upright and the sink has the previous frame.
func (c *screencopy) deliverFrame(frame copyResult) {
	picture := c.converter.convertFrame(rawFrame{c.layout, c.pixels, frame.upsideDown, c.output.transform})
	changed := image.Rectangle{Max: picture.Size}
	isUpright := !frame.upsideDown && c.output.transform == 0
	if c.sinkHasLastFrame && isUpright && !frame.damage.Empty() {
		changed = changed.Intersect(frame.damage)
	}

	c.sink.Paint(c.index, picture, changed)
}

// probeMonitor fails a waiting copy if the monitor has been switched off. wlroots reports that only
// for a newly requested frame.
func (c *screencopy) probeMonitor(finished chan copyResult) {
	const withoutPointer = 0
	frame := c.conn.Create(c.manager, captureOutput, func(e *wire.Event) {
		if e.Opcode == onFrameFailed {
			trySend(finished, copyResult{})
		}
	}, wire.NewID{}, withoutPointer, c.output.object)
	c.conn.Send(frame, frameDestroy)
}

// copyFrame waits until the output has changed, and has the compositor copy it into the buffer.
func (c *screencopy) copyFrame(ctx context.Context) (copyResult, error) {
	layouts := make(chan bufferLayout, 1)
	finished := make(chan copyResult, 1)
	var result copyResult

	const withPointer = 1 // the protocol has no other way to get its shape
	frame := c.conn.Create(c.manager, captureOutput, func(e *wire.Event) {
		switch e.Opcode {
		case onFrameBuffer:
			trySend(layouts, bufferLayout{format: pixelFormat(e.Uint()), size: image.Pt(e.Int(), e.Int()), stride: e.Int()})
		case onFrameFlags:
			result.upsideDown = e.Uint()&flagYInvert != 0
		case onFrameDamage:
			corner := image.Pt(e.Int(), e.Int())
			size := image.Pt(e.Int(), e.Int())
			result.damage = result.damage.Union(image.Rectangle{Max: size}.Add(corner))
		case onFrameReady, onFrameFailed:
			result.ok = e.Opcode == onFrameReady
			trySend(finished, result)
		}
	}, wire.NewID{}, withPointer, c.output.object)
	defer c.conn.Send(frame, frameDestroy)

	// The compositor first describes the buffer that it needs, and reports the result after the
	// copy has been requested.
	for {
		var stalled <-chan time.Time
		if c.provokeFrame != nil {
			stalled = time.After(retryDelay)
		}

		select {
		case <-ctx.Done():
			return copyResult{}, context.Cause(ctx)
		case <-stalled:
			c.provokeFrame()
		case <-time.After(probeInterval):
			c.probeMonitor(finished)
		case outcome := <-finished:
			outcome.ok = outcome.ok && c.buffer != 0
			return outcome, nil
		case layout := <-layouts:
			if err := c.ensureBuffer(layout); err != nil {
				return copyResult{}, err
			}
			c.conn.Send(frame, frameCopyWithDamage, c.buffer)
		}
	}
}

// ensureBuffer creates the buffer for the first frame. Later frames must have the same layout.
func (c *screencopy) ensureBuffer(l bufferLayout) error {
	switch {
	case c.buffer != 0 && l == c.layout:
		return nil
	case c.buffer != 0, l.size != c.output.mode:
		return errMonitorsChanged
	case l.format.bytesPerPixel() == 0:
		return fmt.Errorf("the compositor offers only the pixel format %#x", uint32(l.format))
	case l.stride < l.size.X*l.format.bytesPerPixel(), l.stride*l.size.Y > 4*tiles.MaxPixels:
		return fmt.Errorf("the compositor asks for %d rows of %d bytes", l.size.Y, l.stride)
	}

	bytes := l.stride * l.size.Y
	file, err := memoryFile(nil, bytes)
	if err != nil {
		return err
	}
	defer file.Close()
	c.pixels, err = unix.Mmap(int(file.Fd()), 0, bytes, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("map a buffer: %w", err)
	}

	pool := c.conn.Create(c.shm, shmCreatePool, nil, wire.NewID{}, file, bytes)
	c.buffer = c.conn.Create(pool, poolCreateBuffer, nil, wire.NewID{}, 0, l.size.X, l.size.Y, l.stride, uint32(l.format))
	c.conn.Send(pool, poolDestroy)
	c.layout = l
	return nil
}

// memoryFile creates an anonymous file of size bytes that begins with content.
func memoryFile(content []byte, size int) (*os.File, error) {
	fd, err := unix.MemfdCreate("warren", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create shared memory: %w", err)
	}

	file := os.NewFile(uintptr(fd), "shared memory")
	_, err = file.Write(content)
	if err == nil {
		err = file.Truncate(int64(size))
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("fill shared memory: %w", err)
	}
	return file, nil
}
