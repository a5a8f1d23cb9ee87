//go:build linux

package x11

import (
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session/screen"
	"warren/session/screen/keys"
	"warren/session/screen/words"
)

// A seat injects the input from a viewer (a remote technician's page) into an X display. This file
// keeps its keys and buttons from staying down, in two cases. For a crash of this process, every
// press is recorded in a file, from which a helper process releases it. For a lost connection, the
// seat releases them after the viewer has been silent for a timeout. s.translator tracks which keys
// are down, and returns the strokes (presses and releases) to send.

const (
	// repeatTimeout applies while a key is down that the server auto-repeats. The browser repeats
	// the key too, so silence means a lost connection. The key is released long before the session
	// ends.
	repeatTimeout = 1500 * time.Millisecond
	// heldTimeout applies to all keys and buttons, if the viewer sends ScreenHeld heartbeats while
	// it holds any. A two-second outage causes up to 3.5 s of silence, because the transport backs
	// off between retries.
	heldTimeout = 4 * time.Second
)

// setKey presses or releases a key. Like setButton and mapKeycode, it updates the record for the
// crash helper before a press and after a release: a helper that releases too much does no harm.
func (s *seat) setKey(c keys.Keycode, down bool) {
	s.sendRecorded(keysOffset, c, down, func() { s.keyboard.setKey(c, down) })
}

func (s *seat) setButton(b byte, down bool) {
	s.sendRecorded(buttonsOffset, b, down, func() { s.keyboard.setButton(b, down) })
}

// sendRecorded calls send, and updates bit n of the record's bitmap at offset base.
func (s *seat) sendRecorded(base int, n byte, down bool, send func()) {
	if down {
		s.heldInput.ensureHelper(s.link)
		s.heldInput.record.setPressed(base, n, down)
	}
	send()
	if !down {
		s.heldInput.record.setPressed(base, n, down)
	}
}

// mapKeycode makes an unused keycode type these keysyms or, if plain is 0, removes its mapping.
func (s *seat) mapKeycode(c keys.Keycode, plain, shifted keys.Keysym) error {
	if plain != 0 {
		s.heldInput.ensureHelper(s.link)
		s.heldInput.record.setMapping(c, plain, shifted)
	}

	err := s.keyboard.mapKeycode(c, plain, shifted)
	if plain == 0 && err == nil {
		s.heldInput.record.setMapping(c, 0, 0)
	}
	return err
}

// releaseAll releases all keys and buttons. The caller holds s.mu.
func (s *seat) releaseAll() { s.releaseKeysAndButtons(s.translator.Release()) }

// releaseKeysAndButtons sends the given key strokes, and releases all buttons.
func (s *seat) releaseKeysAndButtons(strokes []keys.Stroke) {
	s.sendKeyStrokes(strokes)
	for bit := range buttonCount {
		if s.buttons>>bit&1 == 1 {
			s.setButton(buttonNumber(bit), false)
		}
	}

	s.buttons = 0
	s.timedOutButtons = 0
	s.wheel = screen.Wheel{}
}

// noteActivity records a message from the viewer. A heartbeat does not prolong a repeating key,
// since a browser that has missed a key's release sends heartbeats too. The caller holds s.mu.
func (s *seat) noteActivity(in *warrenv1.ScreenInput) {
	s.lastMessage = time.Now()
	if isHeartbeat := in.GetHeld() != nil; !isHeartbeat {
		s.lastInput = s.lastMessage
	}
	s.resetIdleTimer()
}

// resetIdleTimer sets the timer to the earliest timeout that applies. The caller holds s.mu.
func (s *seat) resetIdleTimer() {
	var deadline time.Time
	if s.sendsHeartbeats && s.holdsInput() {
		deadline = s.lastMessage.Add(heldTimeout)
	}
	repeatDeadline := s.lastInput.Add(repeatTimeout)
	isEarliest := deadline.IsZero() || repeatDeadline.Before(deadline)
	hasRepeatingKey := s.translator.Repeats()
	if hasRepeatingKey && isEarliest {
		deadline = repeatDeadline
	}

	if !deadline.IsZero() {
		s.idleTimer.Reset(time.Until(deadline))
	}
}

// holdsInput reports whether any key or button is down. The caller holds s.mu.
func (s *seat) holdsInput() bool { return s.buttons != 0 || s.translator.Holds() }

// releaseAfterSilence runs when the idle timer fires. It releases the auto-repeating keys after
// repeatTimeout, and everything else after heldTimeout.
func (s *seat) releaseAfterSilence() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}

	_ = s.runRequests(func() error {
		if s.translator.Repeats() && time.Since(s.lastInput) >= repeatTimeout {
			s.sendKeyStrokes(s.translator.Calm()) // releases all keys but the modifiers
			s.notifyReleased(words.LetGoOfKey)
		}

		if s.sendsHeartbeats && s.holdsInput() && time.Since(s.lastMessage) >= heldTimeout {
			if s.buttons != 0 {
				s.notifyReleased(words.LetGoOfButton)
			}
			s.suspendInput()
		}
		return s.keyboard.sync()
	})

	s.resetIdleTimer()
}

// notifyReleased shows the technician a message about what was released, but only if the viewer was
// silent. Otherwise the connection is fine, and the browser has merely stopped repeating the key,
// as it repeats only the last one pressed. The caller holds s.mu.
func (s *seat) notifyReleased(messageCode words.Code) {
	showMessage := s.options.Say
	if showMessage != nil && time.Since(s.lastMessage) >= repeatTimeout {
		showMessage(messageCode.Say())
	}
}

// suspendInput releases everything for a viewer that may return still holding it. Modifiers do
// nothing alone, so they are pressed again with the next key or button. A button stays up until the
// technician presses it again, as something else may be under the pointer. The caller holds s.mu.
func (s *seat) suspendInput() {
	pressed := s.buttons
	keyReleases := s.translator.Rest() // also remembers the modifiers, for restoreModifiers
	s.releaseKeysAndButtons(keyReleases)
	s.timedOutButtons = pressed
}

// restoreModifiers presses the modifiers that suspendInput released.
func (s *seat) restoreModifiers() { s.sendKeyStrokes(s.translator.Wake()) }

// sendKeyStrokes sends key presses and releases, and marks the cached keyboard state as stale.
func (s *seat) sendKeyStrokes(all []keys.Stroke) {
	for _, stroke := range all {
		s.setKey(stroke.Keycode, stroke.Op == keys.Press)
		s.stateStale.Store(true)
	}
}
