//go:build linux

package x11

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jezek/xgb/xproto"

	"warren/session/screen"
	"warren/session/screen/notice"
)

const (
	// escapeKeycode is the physical Esc key, whatever the layout makes of it.
	escapeKeycode = 9
	// blockCheckInterval is how often a block checks its notice, and looks for new devices.
	blockCheckInterval = 100 * time.Millisecond
	// maxFailedChecks is for how many checks in a row the notice may be covered, or a key be held.
	maxFailedChecks = 10
)

// inputBlock grabs the physical devices for the window of its notice. So the server itself gives
// them back when that window or this process goes.
type inputBlock struct {
	*window
	grabbed  int // how many devices
	failures int // checks in a row
}

// Block implements screen.Blocker.
func (d *Display) Block(ctx context.Context, w screen.Watching, began func()) error {
	if crashesAfterGrab(d.PID) {
		return errors.New("that would crash Xephyr, unless it is started with -sw-cursor")
	}

	row, freeRow := d.bannerRows.Take(d.Name())
	defer freeRow()
	content, err := notice.NewBlockBanner(w)
	if err != nil {
		return err
	}
	win, err := d.openBanner(ctx, content, row)
	if err != nil {
		return err
	}
	defer win.Close()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	win.guard.onGeneric.Store(new(func(header [32]byte) {
		if releasedKey(header) == escapeKeycode {
			cancel(screen.ErrStopped)
		}
	}))
	if err := win.runRequests(win.openInput); err != nil {
		return err
	}
	return (&inputBlock{window: win}).run(ctx, sync.OnceFunc(began))
}

// crashesAfterGrab recognises a Xephyr that uses its host's cursor. It forgets the screen of a
// grabbed keyboard, and crashes when the grab ends (ephyrWarpCursor in xorg-server 21.1).
func crashesAfterGrab(serverPID int32) bool {
	commandLine, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", serverPID))
	args := strings.Split(string(commandLine), "\x00")
	return filepath.Base(args[0]) == "Xephyr" && !slices.Contains(args, "-sw-cursor")
}

func (b *inputBlock) run(ctx context.Context, began func()) error {
	ticker := time.NewTicker(blockCheckInterval)
	defer ticker.Stop()
	for {
		e, isCheckDue, err := b.nextEvent(ctx, ticker.C)
		if err != nil {
			return err
		}

		if !isCheckDue {
			if err := b.keepVisible(e); err != nil {
				return err
			}
			continue
		}

		switch err := b.runRequests(b.grabDevices); {
		case err == nil:
			b.failures = 0
			began()
		case b.failures == maxFailedChecks:
			return err
		default:
			b.failures++
		}
	}
}

// grabDevices takes the devices that are still attached, provided that the notice can be read.
func (b *inputBlock) grabDevices() error {
	isInView := slices.ContainsFunc(b.monitors, b.bounds.In) && b.showsOnScreen()
	b.restorePlacement()
	if !isInView {
		return errors.New("the notice is not in full view")
	}
	if b.grabbed == 0 {
		if err := b.checkNothingHeld(); err != nil {
			return err
		}
	}

	attached, err := b.attachedDevices()
	if err != nil {
		return err
	}
	for _, id := range attached {
		if err := b.grabDevice(id, b.id); err != nil {
			return err
		}
		b.grabbed++
	}

	if b.grabbed == 0 {
		return errors.New("the display has no physical keyboard or mouse, or another session already blocks them")
	}
	return nil
}

// showsOnScreen compares a line through the notice's text with the screen. No event would say that a
// compositing manager hides or covers the window. One may also dim it, or round its corners.
func (b *inputBlock) showsOnScreen() bool {
	const allPlanes, tolerance = 1<<32 - 1, 48
	middle := b.size.Y / 2
	painted := b.pixels[4*b.size.X*middle:][:4*b.size.X]
	shown, err := xproto.GetImage(b.Conn, xproto.ImageFormatZPixmap, xproto.Drawable(b.screen.Root),
		int16(b.bounds.Min.X), int16(b.bounds.Min.Y+middle), uint16(b.size.X), 1, allPlanes).Reply()
	if err != nil || len(shown.Data) != len(painted) {
		return false
	}

	different := 0
	for green := 1; green < len(painted); green += 4 {
		if max(painted[green], shown.Data[green])-min(painted[green], shown.Data[green]) > tolerance {
			different++
		}
	}
	return different <= b.size.X/20
}

// checkNothingHeld keeps a block from beginning while a key or a button is down, because programs
// would never see its release.
func (b *inputBlock) checkNothingHeld() error {
	const buttons = xproto.KeyButMaskButton1 | xproto.KeyButMaskButton2 | xproto.KeyButMaskButton3
	keys, err := keyboard{b.link}.queryPressedKeys()
	if err != nil {
		return err
	}

	pointer, err := xproto.QueryPointer(b.Conn, b.screen.Root).Reply()
	if err == nil && (len(keys) > 0 || pointer.Mask&buttons != 0) {
		return errors.New("somebody holds a key or a button")
	}
	return err
}
