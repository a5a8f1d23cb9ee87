package shell

import (
	"encoding/binary"
	"errors"
	"fmt"

	"warren/session"
)

// errFrame is wrapped by every error that rejects a frame.
var errFrame = errors.New("frame not acceptable")

// frameKind is the first byte of a frame, which is one message of a shell session.
type frameKind byte

// All kinds of frames, with their fields and the fields' sizes in bytes. Numbers are big-endian.
const (
	frameStdout   frameKind = 1 // offset 8, data
	frameStderr   frameKind = 2 // offset 8, data
	frameStdin    frameKind = 3 // offset 8, data
	frameStdinEnd frameKind = 4 // offset 8: the total length of the input
	frameResize   frameKind = 5 // columns 2, rows 2
	frameSignal   frameKind = 6 // name
	frameAck      frameKind = 7 // channel 1, offset 8: all earlier bytes are consumed
	frameExit     frameKind = 8 // code 4, stdout 8, stderr 8, name of the signal

	// A held terminal outlives its session, in a process called the holder.
	frameStdoutEnd frameKind = 9  // nobody reads stdout any more
	frameAttached  frameKind = 10 // a ShellAttached: the offsets at which a held terminal continues
	frameHangUp    frameKind = 11 // ends a held terminal
	frameGone      frameKind = 12 // final frame: the terminal no longer exists
	frameTaken     frameKind = 13 // final frame: another session has taken the terminal over
	frameWide      frameKind = 14 // the device's first frame: flow control uses wideWindow

	// The following kinds let colleagues watch or inherit a held terminal. They need a holder that
	// sets ShellAttached.Announces.
	frameListen    frameKind = 15 // the technician's first frame: subscribes to frameState
	frameState     frameKind = 16 // a TerminalState: the owner, the watchers and the size
	frameDismissed frameKind = 17 // the holder's final frame: why its node must end the session

	// A node sends this kind to a holder that sets Reply.TakesCredit.
	frameCredit frameKind = 18 // forwarded 8, batch 4, window 4
)

const (
	dataHeader = 1 + 8
	// maxData is the most a data frame carries.
	maxData = session.MaxMessage - dataHeader
	maxName = 16
	// maxDimension limits a terminal's columns and rows.
	maxDimension = 4096
)

// Channel is one of a process's standard streams.
type Channel byte

// The channels, numbered as their data frames.
const (
	Stdout = Channel(frameStdout)
	Stderr = Channel(frameStderr)
	Stdin  = Channel(frameStdin)
)

// String returns the channel's name for error messages.
func (c Channel) String() string {
	switch c {
	case Stdout:
		return "stdout"
	case Stderr:
		return "stderr"
	case Stdin:
		return "stdin"
	default:
		return fmt.Sprintf("channel %d", byte(c))
	}
}

// frame is one decoded message; which fields count depends on kind.
type frame struct {
	kind    frameKind
	channel Channel // data and ack
	offset  uint64  // data, stdin end, ack
	data    []byte  // data; points into the decoded message
	columns uint16
	rows    uint16
	name    string // signal, exit
	code    int32  // exit
	stdout  uint64 // exit: the total length of the output
	stderr  uint64
	credit  credit
}

// dataFrame writes a data frame into buffer, which it returns.
func dataFrame(buffer []byte, c Channel, offset uint64, data []byte) []byte {
	buffer = append(buffer[:0], byte(c))
	buffer = binary.BigEndian.AppendUint64(buffer, offset)
	return append(buffer, data...)
}

func dismissedFrame(reason string) frame { return frame{kind: frameDismissed, data: []byte(reason)} }

// encode returns the frame as a message.
func (f frame) encode() []byte {
	b := []byte{byte(f.kind)}
	switch f.kind {
	case frameStdout, frameStderr, frameStdin:
		return dataFrame(nil, Channel(f.kind), f.offset, f.data)
	case frameStdinEnd:
		return binary.BigEndian.AppendUint64(b, f.offset)
	case frameResize:
		return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b, f.columns), f.rows)
	case frameSignal:
		return append(b, f.name...)
	case frameAck:
		return binary.BigEndian.AppendUint64(append(b, byte(f.channel)), f.offset)
	case frameExit:
		b = binary.BigEndian.AppendUint32(b, uint32(f.code))
		b = binary.BigEndian.AppendUint64(b, f.stdout)
		b = binary.BigEndian.AppendUint64(b, f.stderr)
		return append(b, f.name...)
	case frameCredit:
		b = binary.BigEndian.AppendUint64(b, f.credit.forwarded)
		b = binary.BigEndian.AppendUint32(b, uint32(f.credit.batch))
		return binary.BigEndian.AppendUint32(b, uint32(f.credit.window))
	case frameAttached, frameState, frameDismissed:
		return append(b, f.data...)
	default:
		return b
	}
}

// decodeFrame parses one message. The frame's data points into b.
func decodeFrame(b []byte) (frame, error) {
	if len(b) == 0 || len(b) > session.MaxMessage {
		return frame{}, fmt.Errorf("%d bytes: %w", len(b), errFrame)
	}

	f := frame{kind: frameKind(b[0])}
	if !f.parseBody(b[1:]) {
		return frame{}, fmt.Errorf("type %d with %d bytes: %w", b[0], len(b), errFrame)
	}
	return f, nil
}

// parseBody parses the fields after the type byte, and reports whether they are valid.
func (f *frame) parseBody(body []byte) (ok bool) {
	switch f.kind {
	case frameStdout, frameStderr, frameStdin:
		if ok = len(body) > 8; ok {
			f.channel = Channel(f.kind)
			f.offset = binary.BigEndian.Uint64(body)
			f.data = body[8:]
		}
	case frameAttached, frameState, frameDismissed:
		f.data = body
		ok = true
	case frameStdoutEnd, frameHangUp, frameGone, frameTaken, frameWide, frameListen:
		ok = len(body) == 0
	case frameStdinEnd:
		if ok = len(body) == 8; ok {
			f.offset = binary.BigEndian.Uint64(body)
		}
	case frameResize:
		if ok = len(body) == 4; ok {
			f.columns = binary.BigEndian.Uint16(body)
			f.rows = binary.BigEndian.Uint16(body[2:])
			ok = f.columns <= maxDimension && f.rows <= maxDimension
		}
	case frameSignal:
		f.name, ok = signalName(body)
		ok = ok && f.name != ""
	case frameAck:
		if ok = len(body) == 9; ok {
			f.channel = Channel(body[0])
			f.offset = binary.BigEndian.Uint64(body[1:])
			ok = f.channel >= Stdout && f.channel <= Stdin
		}
	case frameCredit:
		if ok = len(body) == 16; ok {
			f.credit.forwarded = binary.BigEndian.Uint64(body)
			f.credit.batch = int(binary.BigEndian.Uint32(body[8:]))
			f.credit.window = int(binary.BigEndian.Uint32(body[12:]))
			ok = f.credit.isValid()
		}
	case frameExit:
		if ok = len(body) >= 20; ok {
			f.code = int32(binary.BigEndian.Uint32(body))
			f.stdout = binary.BigEndian.Uint64(body[4:])
			f.stderr = binary.BigEndian.Uint64(body[12:])
			f.name, ok = signalName(body[20:])
		}
	}
	return ok
}

// signalName reads a signal's name as SSH writes it: "TERM" (RFC 4254, 6.10).
func signalName(b []byte) (string, bool) {
	if len(b) > maxName {
		return "", false
	}

	for _, c := range b {
		isUpper := 'A' <= c && c <= 'Z'
		isDigit := '0' <= c && c <= '9'
		if !isUpper && !isDigit {
			return "", false
		}
	}
	return string(b), true
}
