package win32

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/windows"

	"warren/session/screen"
	"warren/session/screen/notice"
)

// blockClass begins the window class of a block's banner. The request's ID follows, because the
// last block's window may still be closing.
const blockClass = "warren block"

// inputBlock is a banner whose thread swallows the local keyboard and mouse by low-level hooks. So
// the hooks exist only on the desktop that shows the banner, and end with the helper. BlockInput
// would not do, because it lets no key through but Ctrl+Alt+Del.
type inputBlock struct {
	banner
	window *window
	began  func()

	callbacks map[uintptr]uintptr // by the type of hook
	hooks     []uintptr

	hiddenChecks int // in a row
}

// blockInput blocks until ctx ends or the user presses Esc.
func blockInput(ctx context.Context, r request, began func()) error {
	const keyboardHook, mouseHook = 13, 14
	content, err := notice.NewBlockBanner(r.Watching)
	if err != nil {
		return err
	}

	b := &inputBlock{banner: banner{Banner: content, row: r.Row}, began: sync.OnceFunc(began)}
	b.callbacks = map[uintptr]uintptr{keyboardHook: newHook(b.swallowsKey), mouseHook: newHook(swallowsMouse)}
	b.window = &window{
		class: fmt.Sprint(blockClass, r.ID), title: r.Watching.Technician + " blocks the keyboard and mouse",
		units: content.Size, onAllDesktops: true, content: b,
	}
	defer b.removeHooks()
	return b.window.run(ctx)
}

// refreshWindow installs the hooks at the first refresh after the window has appeared on a desktop.
func (b *inputBlock) refreshWindow(w *window, opened bool) {
	b.banner.refreshWindow(w, opened)
	switch {
	case opened:
		b.removeHooks()
	case b.staysHidden():
		w.finishWith(errors.New("the notice is not in full view"))
	case b.hiddenChecks > 0:
	case len(b.hooks) == 0:
		if err := b.installHooks(); err != nil {
			w.finishWith(err)
			return
		}
		b.began()
	}
}

// staysHidden reports whether the notice has been out of view for a second, although each refresh
// raises it.
func (b *inputBlock) staysHidden() bool {
	w := b.window
	centre := w.bounds.Min.Add(w.bounds.Size().Div(2))
	onTop := callProc(windowFromPoint, uintptr(uint32(centre.X))|uintptr(uint32(centre.Y))<<32) // a POINT by value
	if onTop == w.handle && w.bounds.In(w.workArea) {
		b.hiddenChecks = 0
		return false
	}

	b.hiddenChecks++
	return b.hiddenChecks > int(time.Second/refreshInterval)
}

// handleMessage ignores the pointer, so that the technician cannot drag this banner aside.
func (*inputBlock) handleMessage(*window, uintptr, uintptr, uintptr) {}

func (b *inputBlock) installHooks() error {
	var program windows.Handle
	if err := windows.GetModuleHandleEx(0, nil, &program); err != nil {
		return err
	}

	for kind, callback := range b.callbacks {
		hook, err := tryProc(setWindowsHookEx, kind, callback, uintptr(program), 0)
		if err != nil {
			return err
		}
		b.hooks = append(b.hooks, hook)
	}
	return nil
}

func (b *inputBlock) removeHooks() {
	for _, hook := range b.hooks {
		callProc(unhookWindowsHookEx, hook)
	}
	b.hooks = nil
}

// newHook returns a hook procedure. event is the beginning of a KBDLLHOOKSTRUCT or MSLLHOOKSTRUCT.
func newHook(swallows func(message uintptr, event []byte) bool) uintptr {
	return windows.NewCallback(func(code, message, event uintptr) uintptr {
		if int32(code) == 0 && swallows(message, bytesAt(event, 16)) {
			return 1
		}
		return callProc(callNextHookEx, 0, code, message, event)
	})
}

// swallowsKey passes only injected keys, and the release of a key that was down before the block.
func (b *inputBlock) swallowsKey(_ uintptr, event []byte) bool {
	const escape = 0x1b
	const injected, released = 0x10, 0x80
	key := uintptr(binary.LittleEndian.Uint32(event))
	flags := binary.LittleEndian.Uint32(event[8:])
	switch {
	case flags&injected != 0:
		return false
	case flags&released == 0:
		return true
	case key == escape:
		b.window.finishWith(screen.ErrStopped)
		return false // a colleague's block ends too
	}
	return !isDown(key)
}

// swallowsMouse passes only injected events, and the end of a drag that began before the block.
func swallowsMouse(message uintptr, event []byte) bool {
	const injected, leftButton = 1, 1
	endsDrag := message == wmLButtonUp && isDown(leftButton)
	return binary.LittleEndian.Uint32(event[12:])&injected == 0 && !endsDrag
}
