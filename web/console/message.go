package console

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"

	warrenv1 "warren/api/warren/v1"
	"warren/node/fault"
)

// Size limits, in bytes, for the messages that a page sends over a WebSocket.
const (
	maxFirstMessage = 8 << 10
	maxMessage      = 64 << 10 // a terminal's messages after the first
	maxField        = 512      // a string inside a message
)

var errInvalidMessage = errors.New("not a message of a page")

// terminalRequest is the first message on a terminal's WebSocket. It authenticates the page and
// says what to open.
type terminalRequest struct {
	Bearer string `json:"bearer"`
	// Challenge asks the node to prove its identity; see keyring.answerChallenge.
	Challenge string `json:"challenge"`
	Open      struct {
		Device  string                `json:"device"`
		User    string                `json:"user"`
		Columns uint32                `json:"columns"`
		Rows    uint32                `json:"rows"`
		Term    string                `json:"term"`
		Hold    bool                  `json:"hold"`   // keep the terminal running after a disconnect
		Resume  *warrenv1.ShellResume `json:"resume"` // attach to such a terminal
		Watch   bool                  `json:"watch"`  // attach read-only
		Via     string                `json:"via"`    // the neighbour through which the device is reached
		Reason  string                `json:"reason"` // for the audit log, such as a ticket's id
	} `json:"open"`
}

// readTerminalRequest parses and validates a terminal's first message.
func readTerminalRequest(text []byte) (terminalRequest, error) {
	var m terminalRequest
	if err := readShortJSON(text, &m); err != nil {
		return m, err
	}

	if anyTooLong(m.Bearer, m.Open.Device, m.Open.User, m.Open.Term, m.Open.Via, m.Open.Reason, m.Open.Resume.GetTerminal(), m.Challenge) {
		return m, errInvalidMessage
	}
	if m.Bearer == "" || m.Open.Device == "" {
		return m, errInvalidMessage
	}
	return m, nil
}

func (m terminalRequest) toShellOpen() *warrenv1.ShellOpen {
	return &warrenv1.ShellOpen{
		Device: m.Open.Device, User: m.Open.User, Terminal: true, Term: m.Open.Term, Hold: m.Open.Hold, Resume: m.Open.Resume,
		Watch:    m.Open.Watch,
		Via:      m.Open.Via,
		Reason:   m.Open.Reason,
		Announce: true, // the page shows who is watching
		Window:   &warrenv1.WindowSize{Columns: m.Open.Columns, Rows: m.Open.Rows},
		// A page reads UTF-8 and has no locale. The device's own locale takes precedence over this
		// one.
		Environment: map[string]string{"LANG": "C.UTF-8"},
	}
}

// readControl parses a terminal's later text message. The message must have exactly one of: a
// window size, an acknowledgement, a hang-up, or a bearer token that extends the session.
func readControl(text []byte) (in *warrenv1.ShellInput, bearer string, err error) {
	var m struct {
		Window *struct {
			Columns uint32 `json:"columns"`
			Rows    uint32 `json:"rows"`
		} `json:"window"`
		Acked  *uint64 `json:"acked"`
		HangUp bool    `json:"hangUp"`
		Bearer string  `json:"bearer"`
	}
	if err := readJSON(text, &m); err != nil {
		return nil, "", err
	}

	noWindowOrAck := m.Window == nil && m.Acked == nil
	switch {
	case m.HangUp && m.Bearer == "" && noWindowOrAck:
		return &warrenv1.ShellInput{Input: &warrenv1.ShellInput_HangUp{HangUp: true}}, "", nil
	case m.HangUp:
		return nil, "", errInvalidMessage
	case m.Bearer != "" && noWindowOrAck && len(m.Bearer) <= maxField:
		return nil, m.Bearer, nil
	case m.Bearer != "":
		return nil, "", errInvalidMessage
	case m.Window != nil && m.Acked == nil:
		return &warrenv1.ShellInput{Input: &warrenv1.ShellInput_Window{
			Window: &warrenv1.WindowSize{Columns: min(m.Window.Columns, maxWindowSize), Rows: min(m.Window.Rows, maxWindowSize)},
		}}, "", nil
	case m.Acked != nil && m.Window == nil:
		return &warrenv1.ShellInput{Input: &warrenv1.ShellInput_Acked{Acked: *m.Acked}}, "", nil
	}
	return nil, "", errInvalidMessage
}

// maxWindowSize bounds the columns and rows that are passed on.
const maxWindowSize = 10_000

// readShortJSON is readJSON with the size limit of a first message.
func readShortJSON(text []byte, into any) error {
	if len(text) > maxFirstMessage {
		return errInvalidMessage
	}
	return readJSON(text, into)
}

func anyTooLong(fields ...string) bool {
	return slices.ContainsFunc(fields, func(w string) bool { return len(w) > maxField })
}

// readJSON decodes exactly one object, and rejects unknown fields.
func readJSON(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return fmt.Errorf("%w: %w", errInvalidMessage, err)
	}

	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errInvalidMessage
	}
	return nil
}

// encodeOutput encodes a shell's output as a WebSocket message: binary for the terminal's bytes,
// and JSON text for everything else.
func encodeOutput(out *warrenv1.ShellOutput) (data []byte, binary bool, err error) {
	var message any
	switch o := out.GetOutput().(type) {
	case *warrenv1.ShellOutput_Stdout:
		return o.Stdout, true, nil
	case *warrenv1.ShellOutput_Stderr:
		return o.Stderr, true, nil
	case *warrenv1.ShellOutput_Opened:
		path, err := protojson.Marshal(o.Opened.GetPath())
		if err != nil {
			return nil, false, fmt.Errorf("encode path: %w", err)
		}

		opened := map[string]any{"session": o.Opened.GetSession(), "osUser": o.Opened.GetOsUser(), "path": json.RawMessage(path)}
		if o.Opened.GetRecorded() {
			opened["recorded"] = true
		}
		if attached := o.Opened.GetAttached(); attached != nil { // the offsets at which a resumable terminal continues
			opened["attached"] = map[string]any{
				"terminal": attached.GetTerminal(), "generation": attached.GetGeneration(), "input": attached.GetInput(), "output": attached.GetOutput(),
				"modes": base64.StdEncoding.EncodeToString(attached.GetModes()),
			}
		}
		message = map[string]any{"opened": opened}
	case *warrenv1.ShellOutput_State: // the terminal's owner and watchers
		state, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(o.State)
		if err != nil {
			return nil, false, fmt.Errorf("encode the terminal's state: %w", err)
		}
		message = map[string]any{"state": json.RawMessage(state)}
	case *warrenv1.ShellOutput_Exit:
		message = map[string]any{"exit": map[string]any{"code": o.Exit.GetCode(), "signal": o.Exit.GetSignal()}}
	case *warrenv1.ShellOutput_Acked: // how much input the device has acknowledged
		message = map[string]any{"taken": o.Acked}
	case *warrenv1.ShellOutput_Path: // the network path to the device
		path, err := protojson.Marshal(o.Path)
		if err != nil {
			return nil, false, fmt.Errorf("encode path: %w", err)
		}
		message = map[string]any{"path": json.RawMessage(path)}
	default:
		return nil, false, fmt.Errorf("output of %T: %w", o, errInvalidMessage)
	}

	data, err = json.Marshal(message)
	return data, false, err
}

// encodeError encodes err as a WebSocket message.
func encodeError(err error) []byte {
	data, _ := json.Marshal(map[string]any{"error": errorFields(err)})
	return data
}

// errorFields returns the JSON form of err. "said" has the code and arguments by which the page
// translates the message.
func errorFields(err error) map[string]any {
	f := fault.Of(err)
	fields := map[string]any{"kind": f.Kind.String(), "message": f.Error(), "hint": f.Hint, "id": f.ID}
	if translatable := f.Said.Wire(); translatable != nil {
		fields["said"] = translatable
	}
	return fields
}
