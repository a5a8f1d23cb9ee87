//go:build linux

package x11

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/jezek/xgb/xproto"
	"github.com/jezek/xgb/xtest"

	"warren/session/screen"
	"warren/session/screen/keys"
	"warren/session/screen/words"
)

const (
	extTest     = "XTEST"
	extKeyboard = "XKEYBOARD"
)

// Requests of the X Keyboard Extension (its protocol, appendix D), which xgb
// does not have.
const (
	xkbUseExtension   = 0
	xkbSelectEvents   = 1
	xkbGetState       = 4
	xkbLatchLockState = 5
	xkbGetMap         = 8
	xkbCoreKeyboard   = 0x100
	xkbNewKeyboard    = 1 << 0
	xkbMapNotify      = 1 << 1
	xkbStateNotify    = 1 << 2
)

// keyboard reads the server's keyboard through XKEYBOARD, and injects input through XTEST. Its
// methods run inside link.runRequests, which turns a panic on a malformed reply into an error.
type keyboard struct{ *link }

func (k keyboard) openExtensions() error {
	for _, name := range []string{extTest, extKeyboard} {
		err := k.openExtension(name)
		if errors.Is(err, screen.ErrUnable) {
			return screen.Unable(words.NoInput.Say(name))
		}
		if err != nil {
			return err
		}
	}

	use := k.newRequest(xkbUseExtension, 8)
	binary.LittleEndian.PutUint16(use[4:], 1) // version 1.0
	reply, err := k.callXKB(use, 32)
	if err == nil && reply[1] == 0 {
		err = fmt.Errorf("%s is not of version 1.0: %w", extKeyboard, errServer)
	}
	return err
}

// newRequest returns an XKEYBOARD request of size bytes with the common fields filled in.
func (k keyboard) newRequest(minor byte, size int) []byte {
	b := make([]byte, size)
	b[0] = k.majorOpcode(extKeyboard)
	b[1] = minor
	binary.LittleEndian.PutUint16(b[2:], uint16(size/4))
	if minor != xkbUseExtension {
		binary.LittleEndian.PutUint16(b[4:], xkbCoreKeyboard)
	}
	return b
}

// callXKB sends a request and returns its reply, which has at least minSize bytes.
func (k keyboard) callXKB(request []byte, minSize int) ([]byte, error) {
	reply, err := k.roundTrip(request, minSize)
	if errors.Is(err, errServer) {
		err = fmt.Errorf("%s: %w", extKeyboard, err)
	}
	return reply, err
}

// sendChecked sends a request that has no reply, and waits for a possible error.
func (k keyboard) sendChecked(request []byte) error {
	const checked, expectsReply = true, false
	cookie := k.NewCookie(checked, expectsReply)
	k.NewRequest(request, cookie)
	return cookie.Check()
}

// subscribeToChanges requests an event when the keymap changes, when the whole keyboard is replaced
// (as setxkbmap does), and when the state that queryState returns changes.
func (k keyboard) subscribeToChanges() error {
	b := k.newRequest(xkbSelectEvents, 20)
	binary.LittleEndian.PutUint16(b[6:], xkbNewKeyboard|xkbMapNotify|xkbStateNotify)
	binary.LittleEndian.PutUint16(b[10:], xkbNewKeyboard|xkbStateNotify) // select all details of these events
	binary.LittleEndian.PutUint16(b[12:], keys.MapParts)
	binary.LittleEndian.PutUint16(b[14:], keys.MapParts)
	binary.LittleEndian.PutUint16(b[2:], 4) // shorten the request to 4 words
	return k.sendChecked(b[:16])
}

// queryLayout fetches the current keymap.
func (k keyboard) queryLayout() (keys.Layout, error) {
	b := k.newRequest(xkbGetMap, 28)
	binary.LittleEndian.PutUint16(b[6:], keys.MapParts)
	reply, err := k.callXKB(b, 40)
	if err != nil {
		return keys.Layout{}, err
	}
	return keys.Decode(reply)
}

// queryState asks which modifiers and which layout are in effect.
func (k keyboard) queryState() (keys.State, error) {
	r, err := k.callXKB(k.newRequest(xkbGetState, 8), 32)
	if err != nil {
		return keys.State{}, err
	}
	return keys.State{Mods: keys.Mods(r[8]), Locked: keys.Mods(r[11]), Group: int(r[12])}, nil
}

// setLocks sets the locking modifiers in mask to the values that they have in on.
func (k keyboard) setLocks(mask, on keys.Mods) error {
	b := k.newRequest(xkbLatchLockState, 16)
	b[6], b[7] = byte(mask), byte(on)
	return k.sendChecked(b)
}

// setKey presses or releases a key.
func (k keyboard) setKey(c keys.Keycode, down bool) {
	kind := byte(xproto.KeyRelease)
	if down {
		kind = xproto.KeyPress
	}
	xtest.FakeInput(k.Conn, kind, c, 0, xproto.WindowNone, 0, 0, 0)
}

// setButton presses or releases a button.
func (k keyboard) setButton(b byte, down bool) {
	kind := byte(xproto.ButtonRelease)
	if down {
		kind = xproto.ButtonPress
	}
	xtest.FakeInput(k.Conn, kind, b, 0, xproto.WindowNone, 0, 0, 0)
}

// mapKeycode assigns a keycode its keysyms without and with Shift. Zero removes them.
func (k keyboard) mapKeycode(c keys.Keycode, plain, shifted keys.Keysym) error {
	keysyms := []xproto.Keysym{xproto.Keysym(plain), xproto.Keysym(shifted)}
	return xproto.ChangeKeyboardMappingChecked(k.Conn, 1, xproto.Keycode(c), byte(len(keysyms)), keysyms).Check()
}

// queryPressedKeys returns the keycodes that are down, regardless of who pressed them.
func (k keyboard) queryPressedKeys() ([]keys.Keycode, error) {
	r, err := xproto.QueryKeymap(k.Conn).Reply()
	if err != nil {
		return nil, err
	}

	var out []keys.Keycode
	for c := range 8 * len(r.Keys) {
		if r.Keys[c/8]&(1<<(c%8)) != 0 {
			out = append(out, keys.Keycode(c))
		}
	}
	return out, nil
}

// sync waits until the server has processed all earlier requests.
func (k keyboard) sync() error {
	_, err := xproto.GetInputFocus(k.Conn).Reply()
	return err
}
