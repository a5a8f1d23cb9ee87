package ibus

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/godbus/dbus/v5"
)

// MarkerKey is KEY_UNKNOWN of Linux's input events, which means nothing in any layout.
const MarkerKey = 240

const (
	// keyTimeout is how long a key is held for its way through IBus. It would repeat after 500 ms.
	keyTimeout = 250 * time.Millisecond
	// markerTimeout is how long the marker key may take.
	markerTimeout = 2 * time.Second
)

// releaseMask is set in the state of a key that is released.
const releaseMask = 1 << 30

// Keystroke follows one key on its way to a text field.
type Keystroke struct {
	engine       *Engine
	keyPassed    chan struct{} // closed by the connection's reader, as is markerPassed
	markerPassed chan struct{}
	text         atomic.Pointer[string] // taken by whoever comes first, the marker or its timeout
}

// Follow is called before a key is pressed. It returns nil if no text field has the focus, or if
// the desktop's engine cannot be replaced.
func (e *Engine) Follow(ctx context.Context) *Keystroke {
	if !e.hasTextField(ctx) || !e.standIn(ctx) {
		return nil
	}

	k := &Keystroke{engine: e, keyPassed: make(chan struct{}), markerPassed: make(chan struct{})}
	e.keystroke.Store(k)
	return k
}

// Await reports whether the key has passed IBus in time. If not, the compositor may have kept it as
// a shortcut of its own, or have found no key for it in the layout.
func (k *Keystroke) Await(ctx context.Context) bool {
	select {
	case <-k.keyPassed:
		k.engine.hasTextField(ctx) // after this round trip, the daemon has passed the key on
		return true
	case <-time.After(keyTimeout):
		return false
	}
}

// TypeInstead types text, unless the key passes after all. It reports whether either has happened.
// tapMarker has to press and release MarkerKey on the desktop.
func (k *Keystroke) TypeInstead(text string, tapMarker func() error) bool {
	k.text.Store(&text)
	if tapMarker() == nil {
		select {
		case <-k.markerPassed:
		case <-time.After(markerTimeout):
		}
	}
	return k.text.Swap(nil) == nil
}

// answerCall answers the daemon as each message is read. Exported methods would run concurrently,
// and keys reach a program in the order of their answers.
func (e *Engine) answerCall(call *dbus.Message) {
	if call.Type != dbus.TypeMethodCall {
		return
	}

	switch call.Headers[dbus.FieldMember].Value() {
	case "CreateEngine":
		e.sendAnswer(call, enginePath)
	case "ProcessKeyEvent":
		var keysym, code, state uint32
		_ = dbus.Store(call.Body, &keysym, &code, &state) // an unreadable key is passed on
		// The marker's release is passed on. It makes Mutter deliver the text, which the next text
		// would otherwise overwrite.
		isSwallowed := code == MarkerKey && state&releaseMask == 0
		e.sendAnswer(call, isSwallowed)
		if k := e.keystroke.Load(); k != nil {
			k.noteKey(keysym, code, state)
		}
	}
}

func (e *Engine) sendAnswer(call *dbus.Message, answer any) {
	e.conn.Send(&dbus.Message{Type: dbus.TypeMethodReply, Body: []any{answer}, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldReplySerial: dbus.MakeVariant(call.Serial()),
		dbus.FieldSignature:   dbus.MakeVariant(dbus.SignatureOf(answer)),
	}}, nil)
	call.Type = 0 // so that the library does not answer too
}

func (k *Keystroke) noteKey(keysym, code, state uint32) {
	const (
		firstModifier, lastModifier = 0xffe1, 0xffee
		altGr                       = 0xfe03
	)
	isModifier := keysym == altGr || (keysym >= firstModifier && keysym <= lastModifier)
	if isModifier || state&releaseMask != 0 {
		return
	}

	if code != MarkerKey {
		if !isClosed(k.keyPassed) {
			close(k.keyPassed)
		}
		return
	}

	if text := k.text.Swap(nil); text != nil {
		if !isClosed(k.keyPassed) {
			_ = k.engine.conn.Emit(enginePath, service+".Engine.CommitText", describeText(*text)) // fails only if IBus has ended
		}
		close(k.markerPassed)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
