package screen

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen/tiles"
)

// This is the wire format of a remote desktop session. The device sends frames (encoded pixels) and
// events (everything else). The viewer, which is the technician's side, sends input.

// errMessage is wrapped by every error that rejects a message.
var errMessage = errors.New("message not acceptable")

// maxDisplays limits how many of a machine's displays are listed to a viewer.
const maxDisplays = 64

// A message between device and viewer is one of these bytes, followed by its body.
const (
	kindEvent = 0x01 // device to viewer: ScreenEvent
	kindPart  = 0x02 // device to viewer: a part of a frame, more follow
	kindLast  = 0x03 // device to viewer: the last part of a frame
	kindInput = 0x11 // viewer to device: ScreenInput
)

const (
	// maxBody is the most bytes that follow a message's first byte.
	maxBody = session.MaxMessage - 1
	// Limits on the strings that a viewer sends, in bytes.
	maxText = 4 << 10 // typed text, and the whole request
	maxWord = 64      // names, such as those of keys and displays
)

// eventMessage encodes an event as a message.
func eventMessage(e *warrenv1.ScreenEvent) ([]byte, error) {
	b, err := proto.MarshalOptions{}.MarshalAppend([]byte{kindEvent}, e)
	if err != nil {
		return nil, fmt.Errorf("encode event: %w", err)
	}
	if len(b) > session.MaxMessage {
		return nil, fmt.Errorf("event of %d bytes: %w", len(b), errMessage)
	}
	return b, nil
}

// decodeInput reads a viewer's message.
func decodeInput(b []byte) (*warrenv1.ScreenInput, error) {
	if len(b) < 1 || len(b) > session.MaxMessage || b[0] != kindInput {
		return nil, fmt.Errorf("%d bytes from the viewer: %w", len(b), errMessage)
	}

	in := &warrenv1.ScreenInput{}
	if err := (proto.UnmarshalOptions{RecursionLimit: 4, DiscardUnknown: true}).Unmarshal(b[1:], in); err != nil {
		return nil, fmt.Errorf("decode input: %w", errors.Join(errMessage, err))
	}
	if !isValidInput(in) {
		return nil, fmt.Errorf("input out of bounds: %w", errMessage)
	}
	return in, nil
}

// isValidInput reports whether an input's fields are within their limits. An input of a kind that
// this version does not know is empty, and is accepted here and ignored later.
func isValidInput(in *warrenv1.ScreenInput) bool {
	switch i := in.GetInput().(type) {
	case *warrenv1.ScreenInput_Key:
		return len(i.Key.GetCode()) <= maxWord && len(i.Key.GetKey()) <= maxWord
	case *warrenv1.ScreenInput_Text:
		return len(i.Text) <= maxText && utf8.ValidString(i.Text)
	case *warrenv1.ScreenInput_Special:
		return len(i.Special) <= maxWord
	case *warrenv1.ScreenInput_Clipboard:
		c := i.Clipboard
		return len(c.GetMime()) <= maxWord && uint64(c.GetOffset())+uint64(len(c.GetPart())) <= uint64(c.GetTotal())
	case *warrenv1.ScreenInput_Quality:
		return len(i.Quality.GetMode()) <= maxWord
	case *warrenv1.ScreenInput_View:
		return i.View.GetWidth() <= tiles.MaxSide && i.View.GetHeight() <= tiles.MaxSide && i.View.GetMonitor() <= MaxMonitors
	default:
		return true
	}
}

// decodeRequest decodes and checks the parameters with which a technician opens a session. Its
// errors wrap session.ErrInvalid.
func decodeRequest(b []byte) (*warrenv1.ScreenRequest, error) {
	m := &warrenv1.ScreenRequest{}
	if len(b) > maxText {
		return nil, fmt.Errorf("request of %d bytes: %w", len(b), session.ErrInvalid)
	}
	if err := (proto.UnmarshalOptions{RecursionLimit: 4}).Unmarshal(b, m); err != nil {
		return nil, fmt.Errorf("decode screen request: %w", errors.Join(session.ErrInvalid, err))
	}

	switch {
	case len(m.ProtoReflect().GetUnknown()) > 0:
		return nil, fmt.Errorf("the device's version does not know all that was asked for: %w", session.ErrInvalid)
	case len(m.GetDisplay()) > maxWord:
		return nil, fmt.Errorf("display %.80q: %w", m.GetDisplay(), session.ErrInvalid)
	case m.GetMonitor() > MaxMonitors:
		return nil, fmt.Errorf("monitor %d: %w", m.GetMonitor(), session.ErrInvalid)
	case m.GetMaxWidth() > tiles.MaxSide || m.GetMaxHeight() > tiles.MaxSide:
		return nil, fmt.Errorf("a viewer of %d by %d pixels: %w", m.GetMaxWidth(), m.GetMaxHeight(), session.ErrInvalid)
	}
	return m, nil
}

// Payload encodes the parameters for opening a "view" or "control" session. It rejects a request
// that the device would reject.
func Payload(r *warrenv1.ScreenRequest) ([]byte, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("encode screen request: %w", errors.Join(session.ErrInvalid, err))
	}
	if _, err := decodeRequest(b); err != nil {
		return nil, err
	}
	return b, nil
}

// splitFrame splits a frame into messages, and passes each to send. A message is valid only until
// send returns.
func splitFrame(frame, buffer []byte, send func([]byte) error) error {
	for {
		n := len(frame)
		kind := byte(kindLast)
		if n > maxBody {
			n = maxBody
			kind = kindPart
		}

		buffer = append(append(buffer[:0], kind), frame[:n]...)
		if err := send(buffer); err != nil {
			return err
		}

		frame = frame[n:]
		if kind == kindLast {
			return nil
		}
	}
}

// Joiner checks a device's messages, and reassembles frames from their parts.
type Joiner struct {
	frame          []byte
	isContinuation bool
}

// Later reports whether the last event from Add is a later part of a clipboard transfer.
func (j *Joiner) Later() bool { return j.isContinuation }

// maxKeptBuffer is the size of the largest buffer that is reused for the next frame.
const maxKeptBuffer = 1 << 20

// Add takes the next message. If that completes an event or a frame, Add returns it: the byte 1
// (kindEvent) and a ScreenEvent, or the byte 3 (kindLast) and a frame (package tiles). Otherwise it
// returns nil. The result is valid until the next call, and may share memory with message.
func (j *Joiner) Add(message []byte) (whole []byte, err error) {
	if len(message) == 0 || len(message) > session.MaxMessage {
		return nil, fmt.Errorf("%d bytes from the device: %w", len(message), errMessage)
	}

	switch message[0] {
	case kindEvent:
		if j.isContinuation, err = checkEvent(message[1:]); err != nil {
			return nil, err
		}
		return message, nil
	case kindPart, kindLast:
		return j.addFramePart(message)
	default:
		return nil, fmt.Errorf("kind %d from the device: %w", message[0], errMessage)
	}
}

// addFramePart collects a part of a frame, and returns the whole frame after its last part.
func (j *Joiner) addFramePart(message []byte) (whole []byte, err error) {
	if len(j.frame) == 0 {
		if message[0] == kindLast { // a frame in one part needs no copy
			return message, nil
		}
		j.frame = append(j.frame, kindLast)
	}
	const kindBytes = 2 // j.frame and message each begin with one
	if len(j.frame)+len(message)-kindBytes > tiles.MaxFrame {
		return nil, fmt.Errorf("a frame of more than %d bytes: %w", tiles.MaxFrame, errMessage)
	}

	j.frame = append(j.frame, message[1:]...)
	if message[0] == kindPart {
		return nil, nil
	}

	whole = j.frame
	j.frame = j.frame[:0]
	if cap(whole) > maxKeptBuffer {
		j.frame = nil // a session's first frame is large, and later frames are small
	}
	return whole, nil
}
