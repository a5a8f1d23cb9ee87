package shell

import "warren/session/vt"

// history is a terminal's latest output: between one window and two, so that it is
// seldom moved.
type history struct {
	start uint64   // the offset of data
	modes vt.Modes // in force at start
	data  []byte
}

func (h *history) end() uint64 { return h.start + uint64(len(h.data)) }

func (h *history) add(output []byte) {
	if len(h.data)+len(output) > 2*Window {
		h.dropBefore(h.end() - Window)
	}
	h.data = append(h.data, output...)
}

func (h *history) dropBefore(offset uint64) {
	n := offset - h.start
	h.modes.Follow(h.data[:n])
	h.start = offset
	h.data = append(h.data[:0], h.data[n:]...)
}

// replayFrom prepares the output from offset for a terminal that has not seen what
// came before, and gives the modes that it needs first.
func (h *history) replayFrom(offset uint64) []byte {
	h.dropBefore(offset)
	vt.Mute(h.modes, h.data)
	return h.modes.Restore()
}

// latest splits off the last window of output, and gives the modes before it. Both slices stay the history's.
func (h *history) latest() (modes vt.Modes, older, output []byte) {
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
