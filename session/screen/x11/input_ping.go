//go:build linux

package x11

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/jezek/xgb/xproto"

	"warren/internal/retry"
)

// A seat injects a remote technician's keys into an X display. To type a character that the layout
// lacks, it maps a spare keycode to it, and a long text reuses those keycodes. This file finds out
// when a keycode can safely be mapped again.

const (
	// remapDelay is how long a program that cannot be pinged gets to read its key events before a
	// keycode is remapped.
	remapDelay = 300 * time.Millisecond
	// pingTimeout is how long a program may take to answer a ping.
	pingTimeout = 5 * time.Second
	// maxWindowDepth limits the search through the ancestors of the focused window.
	maxWindowDepth = 16
	// ownPingBit keeps our ping numbers apart from those of window managers, which count from 1 or
	// use the server's time.
	ownPingBit = 1 << 31
)

// pendingPing is an unanswered ping, which checks whether a program has read its key events.
type pendingPing struct {
	window  xproto.Window
	number  uint32
	replied chan struct{}
}

// waitUntilKeysRead waits until the focused program has read the key events sent so far. A program
// looks a keycode up in the current keymap when it reads the event, so a keycode may be remapped
// only afterwards. Programs answer _NET_WM_PING (EWMH), with which window managers detect hangs,
// in the order of events. A program that does not support it gets remapDelay instead.
func (s *seat) waitUntilKeysRead(ctx context.Context) error {
	protocols, ping, err := s.pingAtoms()
	if err != nil {
		return err
	}
	w, err := s.findPingableWindow(protocols, ping)
	if err != nil || w == 0 || w == s.unresponsive {
		retry.Pause(ctx, remapDelay)
		return context.Cause(ctx)
	}

	s.pings++
	pending := &pendingPing{window: w, number: ownPingBit | s.pings, replied: make(chan struct{}, 1)}
	s.pendingPing.Store(pending)
	defer s.pendingPing.Store(nil)

	// The program sends its reply to the root window, so listen there.
	listen := func(mask uint32) {
		xproto.ChangeWindowAttributes(s.Conn, s.screen.Root, xproto.CwEventMask, []uint32{mask})
	}
	listen(xproto.EventMaskSubstructureNotify)
	defer listen(0)

	message := xproto.ClientMessageEvent{Format: 32, Window: w, Type: protocols, Data: xproto.ClientMessageDataUnionData32New([]uint32{uint32(ping), pending.number, uint32(w), 0, 0})}
	xproto.SendEvent(s.Conn, false, w, xproto.EventMaskNoEvent, string(message.Bytes()))
	if err := s.keyboard.sync(); err != nil {
		return err
	}

	select {
	case <-pending.replied:
		return nil
	case <-s.done:
		return nil // the next request reports the closed connection
	case <-time.After(pingTimeout): // type on regardless, and do not wait for this window again
		s.unresponsive = w
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// handlePingReply signals the pending ping if a client message is its reply.
func (s *seat) handlePingReply(e event) {
	if pending := s.pendingPing.Load(); pending != nil {
		b := e.Bytes() // the second and third data words echo the ping's number and window
		if binary.LittleEndian.Uint32(b[16:]) == pending.number && binary.LittleEndian.Uint32(b[20:]) == uint32(pending.window) {
			select {
			case pending.replied <- struct{}{}:
			default:
			}
		}
	}
}

func (s *seat) pingAtoms() (protocols, ping xproto.Atom, err error) {
	for name, to := range map[string]*xproto.Atom{"WM_PROTOCOLS": &protocols, "_NET_WM_PING": &ping} {
		r, err := xproto.InternAtom(s.Conn, false, uint16(len(name)), name).Reply()
		if err != nil {
			return 0, 0, err
		}
		*to = r.Atom
	}
	return protocols, ping, nil
}

// findPingableWindow returns the focused window or its nearest ancestor that supports pings, or 0.
func (s *seat) findPingableWindow(protocols, ping xproto.Atom) (xproto.Window, error) {
	focus, err := xproto.GetInputFocus(s.Conn).Reply()
	if err != nil {
		return 0, err
	}

	w := focus.Focus
	for range maxWindowDepth {
		if w <= xproto.InputFocusPointerRoot || w == s.screen.Root {
			return 0, nil
		}

		p, err := s.readProperty(w, protocols, 4*32)
		if err != nil {
			return 0, err
		}
		for at := 0; p.kind == xproto.AtomAtom && p.format == 32 && at+4 <= len(p.value); at += 4 {
			if xproto.Atom(binary.LittleEndian.Uint32(p.value[at:])) == ping {
				return w, nil
			}
		}

		tree, err := xproto.QueryTree(s.Conn, w).Reply()
		if err != nil {
			return 0, err
		}
		w = tree.Parent
	}
	return 0, nil
}
