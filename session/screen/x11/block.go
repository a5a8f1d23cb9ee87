//go:build linux

package x11

import (
	"context"
	"errors"
	"slices"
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
	// blockPatience is for how many checks in a row the notice may be covered, or a key be held.
	blockPatience = 10
)

// inputBlock grabs the physical devices for the window of its notice. So the server itself gives
// them back when that window or this process goes.
type inputBlock struct {
	*window
	isVisible bool
	grabbed   int // how many devices
	failures  int // checks in a row
}

// Block implements screen.Blocker.
func (d *Display) Block(ctx context.Context, w screen.Watching, began func()) error {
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

func (b *inputBlock) run(ctx context.Context, began func()) error {
	ticker := time.NewTicker(blockCheckInterval)
	defer ticker.Stop()
	for {
		e, isCheckDue, err := b.nextEvent(ctx, ticker.C)
		if err != nil {
			return err
		}

		if !isCheckDue {
			if v, ok := e.Event.(xproto.VisibilityNotifyEvent); ok {
				b.isVisible = v.State == xproto.VisibilityUnobscured
			}
			if err := b.keepVisible(e); err != nil {
				return err
			}
			continue
		}

		switch err := b.runRequests(b.grabDevices); {
		case err == nil:
			b.failures = 0
			began()
		case b.failures == blockPatience:
			return err
		default:
			b.failures++
		}
	}
}

// grabDevices takes the devices that are still attached, provided that the notice can be read.
func (b *inputBlock) grabDevices() error {
	b.restorePlacement() // under a compositing manager, no event says that it is covered
	if !b.isVisible || !slices.ContainsFunc(b.monitors, b.bounds.In) {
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
		return errors.New("the display has none, or another session blocks them")
	}
	return nil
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
