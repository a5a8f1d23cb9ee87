package vt

import (
	"bytes"
	"slices"
	"strings"
)

// mode is one setting of a terminal. Modes are restored in the order of these constants.
type mode int

const (
	alternateScreen mode = iota
	scrollRegion
	cursorKeys
	keypad
	reverseVideo
	autoWrap
	cursorVisible
	cursorStyle
	insert
	characterSet
	mouse
	mouseEncoding
	focusReports
	bracketedPaste
	modifyOtherKeys
	kittyKeyboard
	modeCount
)

// change has the sequence that changed a mode from its default, and the sequence that undoes it.
type change struct{ do, undo string }

// Modes are the modes of a terminal after some output. The zero value is a
// terminal's defaults, and a copy is independent.
type Modes struct {
	changed [modeCount]change
	partial string // an incomplete sequence at the end of the output
}

// Follow updates the modes from the next piece of output.
func (m *Modes) Follow(output []byte) {
	if m.partial != "" {
		output = append([]byte(m.partial), output...)
		m.partial = ""
	}

	for {
		at := bytes.IndexByte(output, esc)
		if at < 0 {
			return
		}
		output = output[at:]

		n := sequenceLength(output)
		if n == 0 {
			m.partial = string(output)
			return
		}

		m.applySequence(output[:n])
		output = output[n:]
	}
}

// FullScreen reports whether the alternate screen is in use.
func (m *Modes) FullScreen() bool { return m.changed[alternateScreen] != change{} }

// Painted reports whether a program positions its output on the screen itself. Programs such as top
// and apt stay on the main screen, but hide the cursor or set a scroll region.
func (m *Modes) Painted() bool {
	return m.FullScreen() || m.changed[cursorVisible] != change{} || m.changed[scrollRegion] != change{}
}

// Restore returns the sequences that bring a terminal from its defaults to these modes, so that the
// output can continue there.
func (m *Modes) Restore() (sequences []byte) {
	for _, c := range m.changed {
		sequences = append(sequences, c.do...)
	}
	return append(sequences, m.partial...)
}

// Reset sets m to the defaults, and returns the sequences that do the same to a terminal.
func (m *Modes) Reset() (sequences []byte) {
	for _, c := range slices.Backward(m.changed[:]) {
		sequences = append(sequences, c.undo...)
	}
	*m = Modes{}
	return sequences
}

func (m *Modes) set(which mode, changed bool, do, undo string) {
	m.changed[which] = change{}
	if changed {
		m.changed[which] = change{do, undo}
	}
}

func (m *Modes) applySequence(sequence []byte) {
	switch string(sequence[1:]) {
	case "c": // full reset
		*m = Modes{}
	case "[!p": // soft reset
		for _, which := range []mode{scrollRegion, cursorKeys, keypad, cursorVisible, insert, characterSet} {
			m.changed[which] = change{}
		}
	case "=", ">":
		m.set(keypad, sequence[1] == '=', "\x1b=", "\x1b>")
	case "(0", "(B":
		m.set(characterSet, sequence[2] == '0', "\x1b(0", "\x1b(B")
	case "[4h", "[4l":
		m.set(insert, sequence[3] == 'h', "\x1b[4h", "\x1b[4l")
	default:
		// Colours and cursor movements, which are most of the output, stop here.
		isControl := len(sequence) > 2 && sequence[1] == '['
		if isControl && (sequence[2] == '>' || strings.IndexByte("hlqru", sequence[len(sequence)-1]) >= 0) {
			m.applyControl(string(sequence))
		}
	}
}

func (m *Modes) applyControl(sequence string) {
	parameters := sequence[2 : len(sequence)-1]
	final := sequence[len(sequence)-1]

	switch {
	case (final == 'h' || final == 'l') && sequence[2] == '?':
		for number := range strings.SplitSeq(parameters[1:], ";") {
			m.applyPrivateMode(number, final == 'h')
		}
	case final == 'r' && strings.Trim(parameters, "0123456789;") == "":
		// Setting the region moves the cursor, so that is saved around it.
		m.set(scrollRegion, parameters != "", sequence, "\x1b7\x1b[r\x1b8")
	case final == 'q' && strings.HasSuffix(parameters, " "):
		m.set(cursorStyle, strings.Trim(parameters, "0 ") != "", sequence, "\x1b[0 q")
	case final == 'm' && strings.HasPrefix(parameters, ">4"):
		m.set(modifyOtherKeys, strings.Trim(parameters[2:], ";0") != "", sequence, "\x1b[>4m")
	case final == 'u' && (sequence[2] == '>' || sequence[2] == '<'):
		m.set(kittyKeyboard, sequence[2] == '>', sequence, "\x1b[<u")
	}
}

// applyPrivateMode applies DECSET or DECRST for one mode number.
func (m *Modes) applyPrivateMode(number string, on bool) {
	set := "\x1b[?" + number + "h"
	reset := "\x1b[?" + number + "l"

	switch number {
	case "1":
		m.set(cursorKeys, on, set, reset)
	case "5":
		m.set(reverseVideo, on, set, reset)
	case "7":
		m.set(autoWrap, !on, reset, set)
	case "25":
		m.set(cursorVisible, !on, reset, set)
	case "47", "1047", "1049":
		m.set(alternateScreen, on, set, reset)
		m.changed[scrollRegion] = change{}
	case "9", "1000", "1002", "1003":
		m.set(mouse, on, set, reset)
	case "1005", "1006", "1015", "1016":
		m.set(mouseEncoding, on, set, reset)
	case "1004":
		m.set(focusReports, on, set, reset)
	case "2004":
		m.set(bracketedPaste, on, set, reset)
	}
}
