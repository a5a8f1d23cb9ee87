package shell

import (
	"bytes"

	"warren/session/vt"
)

// history is a terminal's recent output, for replay to a client that attaches. It grows to twice
// what has to be kept and is then cut, so that the data is seldom moved.
type history struct {
	start uint64   // the offset of data[0] in the whole output
	modes vt.Modes // the terminal's modes at start
	data  []byte
}

func (h *history) endOffset() uint64 { return h.start + uint64(len(h.data)) }

// add appends one frame of output, and keeps at least the last keep bytes, which is Window or more.
func (h *history) add(output []byte, keep int) {
	if len(h.data)+len(output) > 2*keep {
		h.dropBefore(h.endOffset() - uint64(keep))
	}
	if cap(h.data) > 4*keep { // a wide window has ended
		h.data = bytes.Clone(h.data)
	}
	h.data = append(h.data, output...)
}

func (h *history) dropBefore(offset uint64) {
	n := offset - h.start
	h.modes.Follow(h.data[:n])
	h.start = offset
	h.data = append(h.data[:0], h.data[n:]...)
}

// replayFrom prepares the output from offset for a terminal that has not seen the earlier output.
// It returns the control sequences that set that terminal's modes first.
func (h *history) replayFrom(offset uint64) []byte {
	h.dropBefore(offset)
	vt.Mute(h.modes, h.data) // blanks queries and bells, which must not take effect again
	return h.modes.Restore()
}

// lastWindow returns the last Window of output, with the modes and the older data before it. Both
// slices point into the history.
func (h *history) lastWindow() (modes vt.Modes, older, output []byte) {
	at := max(0, len(h.data)-Window)
	modes = h.modes
	modes.Follow(h.data[:at])
	return modes, h.data[:at], h.data[at:]
}

// fullScreen reports whether the output ends on the alternate screen.
func (h *history) fullScreen() bool {
	modes := h.modesAtEnd()
	return modes.FullScreen()
}

func (h *history) modesAtEnd() vt.Modes {
	modes := h.modes
	modes.Follow(h.data)
	return modes
}
