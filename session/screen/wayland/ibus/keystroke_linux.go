package ibus

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/godbus/dbus/v5"
)

// MarkerKey is KEY_UNKNOWN of Linux's input events, which means nothing in any layout.
const MarkerKey = 240

// markerTimeout is how long the marker key may take.
const markerTimeout = 2 * time.Second

// These are bits in the state of a key.
const (
	levelMask   = 1<<0 | 1<<1 | 1<<7 // Shift, Caps Lock and AltGr
	releaseMask = 1 << 30
)

// Keystroke follows one key on its way to a text field.
type Keystroke struct {
	engine       *Engine
	keyPassed    chan struct{} // closed by the connection's reader, as is markerPassed
	markerPassed chan struct{}
	text         atomic.Pointer[string] // taken by whichever comes first: the key, the marker or its timeout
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

// Await returns when the key has passed IBus, or ctx has ended. The compositor may have kept the key
// as a shortcut of its own.
func (k *Keystroke) Await(ctx context.Context) { k.awaitPassage(ctx, k.keyPassed) }

func (k *Keystroke) awaitPassage(ctx context.Context, passed <-chan struct{}) {
	select {
	case <-passed:
		k.engine.hasTextField(ctx) // after this round trip, the daemon has passed the key on
	case <-ctx.Done():
	}
}

// Type types a character, and reports whether it has arrived. tap may tap the character's key on
// the desktop, and then has to tap MarkerKey.
func (k *Keystroke) Type(ctx context.Context, character string, tap func() error) bool {
	k.text.Store(&character)
	if tap() == nil {
		ctx, cancel := context.WithTimeout(ctx, markerTimeout)
		defer cancel()
		k.awaitPassage(ctx, k.markerPassed)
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
		k := e.keystroke.Load()
		if k == nil || isModifier(keysym) || state&releaseMask != 0 {
			// A release also makes Mutter deliver a text, which the next text would otherwise overwrite.
			e.sendAnswer(call, false)
			return
		}
		k.answerPress(call, code == MarkerKey, state)
	}
}

func (e *Engine) sendAnswer(call *dbus.Message, answer any) {
	e.conn.Send(&dbus.Message{Type: dbus.TypeMethodReply, Body: []any{answer}, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldReplySerial: dbus.MakeVariant(call.Serial()),
		dbus.FieldSignature:   dbus.MakeVariant(dbus.SignatureOf(answer)),
	}}, nil)
	call.Type = 0 // so that the library does not answer too
}

func isModifier(keysym uint32) bool {
	const (
		firstModifier, lastModifier = 0xffe1, 0xffee
		altGr                       = 0xfe03
	)
	return keysym == altGr || (keysym >= firstModifier && keysym <= lastModifier)
}

// answerPress passes a key on, or swallows it and types the text that is waiting.
func (k *Keystroke) answerPress(call *dbus.Message, isMarker bool, state uint32) {
	text := k.text.Swap(nil)
	typesText := text != nil && (isMarker || state&levelMask != 0)
	k.engine.sendAnswer(call, isMarker || typesText)
	if typesText {
		_ = k.engine.conn.Emit(enginePath, service+".Engine.CommitText", describeText(*text)) // fails only if IBus has ended
	}

	passed := k.keyPassed
	if isMarker {
		passed = k.markerPassed
	}
	if !isClosed(passed) {
		close(passed)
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
