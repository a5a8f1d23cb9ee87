//go:build linux

package x11

import (
	"errors"
	"fmt"
	"image"

	"github.com/jezek/xgb/shm"
	"github.com/jezek/xgb/xproto"
	"golang.org/x/sys/unix"

	"warren/session"
	"warren/session/screen"
)

// segment is shared memory into which the X server writes the pixels that Grab requests.
type segment struct {
	id     shm.Seg
	pixels []byte
}

// createSegment creates a segment that only this process and the server can open. It is marked for
// removal once both have detached, so a crash leaves nothing behind.
func (d *Display) createSegment(size int) (*segment, error) {
	id, err := unix.SysvShmGet(unix.IPC_PRIVATE, size, unix.IPC_CREAT|0o600)
	if err != nil {
		return nil, fmt.Errorf("make shared memory: %w", err)
	}
	defer func() { _, _ = unix.SysvShmCtl(id, unix.IPC_RMID, nil) }()

	// A server that does not run as root can attach the segment only if it owns it.
	if uid, err := peerUID(d.raw); err == nil {
		var state unix.SysvShmDesc
		if _, err := unix.SysvShmCtl(id, unix.IPC_STAT, &state); err != nil {
			return nil, fmt.Errorf("shared memory: %w", err)
		}
		if state.Perm.Uid != uid {
			state.Perm.Uid = uid
			if _, err := unix.SysvShmCtl(id, unix.IPC_SET, &state); err != nil {
				return nil, fmt.Errorf("give shared memory to the X server's user: %w", err)
			}
		}
	}

	pixels, err := unix.SysvShmAttach(id, 0, 0)
	if err != nil {
		return nil, fmt.Errorf("attach shared memory: %w", err)
	}

	s := &segment{pixels: pixels}
	err = d.runRequests(func() error {
		if s.id, err = shm.NewSegId(d.Conn); err != nil {
			return err
		}
		return shm.AttachChecked(d.Conn, s.id, uint32(id), false).Check()
	})
	if err != nil {
		s.free()
		return nil, fmt.Errorf("the X server cannot attach: %w", err)
	}
	return s, nil
}

// free detaches the segment. The server detaches it when the connection closes.
func (s *segment) free() {
	if s != nil && s.pixels != nil {
		_ = unix.SysvShmDetach(s.pixels)
		s.pixels = nil
	}
}

// Grab returns the pixels of r, with 4 bytes each, through shared memory if there is any. They are
// valid until the next call.
func (d *Display) Grab(r image.Rectangle) (pixels []byte, err error) {
	if r.Empty() || !r.In(image.Rectangle{Max: d.size}) || r.Dx()*r.Dy() > screen.MaxGrab {
		return nil, fmt.Errorf("grab %v: %w", r, session.ErrInvalid)
	}

	size := 4 * r.Dx() * r.Dy()
	x := int16(r.Min.X)
	y := int16(r.Min.Y)
	w := uint16(r.Dx())
	h := uint16(r.Dy())

	err = d.runRequests(func() error {
		if d.memory != nil {
			_, err := shm.GetImage(d.Conn, d.root, x, y, w, h, ^uint32(0), xproto.ImageFormatZPixmap, d.memory.id, 0).Reply()
			pixels = d.memory.pixels
			return err
		}
		p, err := xproto.GetImage(d.Conn, xproto.ImageFormatZPixmap, d.root, x, y, w, h, ^uint32(0)).Reply()
		if err == nil {
			pixels = p.Data
		}
		return err
	})

	switch {
	case err == nil && len(pixels) < size:
		return nil, errServer // a malformed reply
	case err == nil:
		return pixels[:size], nil
	case errors.Is(err, screen.ErrGone) || errors.Is(err, errServer):
		return nil, err
	default: // the display has shrunk since the last Layout
		return nil, fmt.Errorf("grab %v: %w", r, errors.Join(screen.ErrChanged, err))
	}
}
