package vt

import "bytes"

// Mute prepares output for a replay. It overwrites with NULs, which terminals ignore, the sequences
// that must not take effect again: queries, whose responses would be typed into the program that
// runs now; bells; changes to the clipboard; and the scroll regions of full-screen programs that
// have ended, which were set for another window size. before are the modes at the start of output.
func Mute(before Modes, output []byte) {
	modes := before
	var regions [][]byte // the scroll region sequences of the current full-screen program
	for {
		at := bytes.IndexAny(output, "\x05\a\x1b")
		if at < 0 {
			return
		}
		output = output[at:]
		if output[0] != esc { // ENQ or a bell
			output[0] = 0
			continue
		}

		n := sequenceLength(output)
		if n == 0 {
			return
		}
		if n == 2 && bytes.ContainsAny(output[1:2], "]P_") { // an OSC, DCS or APC string
			n = stringLength(output)
		}
		sequence := output[:n]
		output = output[n:]

		modes.applySequence(sequence)
		switch {
		case n == 1: // malformed, so leave it
		case isQuery(sequence):
			clear(sequence)
		case !modes.FullScreen(): // any full-screen program has ended
			for _, region := range regions {
				clear(region)
			}
			regions = nil
		case sequence[1] == '[' && sequence[n-1] == 'r': // sets a scroll region
			regions = append(regions, sequence)
		}
	}
}

// isQuery reports whether a sequence can make the terminal respond, or accesses its clipboard.
func isQuery(sequence []byte) bool {
	body := sequence[2:]
	starts := func(s string) bool { return bytes.HasPrefix(body, []byte(s)) }
	switch sequence[1] {
	case 'Z', '_':
		return true
	case ']':
		return starts("52;") || bytes.Contains(body, []byte(";?"))
	case 'P':
		return starts("$q") || starts("+q")
	case '[':
		switch body[len(body)-1] {
		case 'c', 'n', 't', 'x', 'y':
			return true
		case 'p', 'w':
			return bytes.ContainsRune(body, '$')
		case 'q':
			return starts(">")
		case 'm', 'u', 'S':
			return starts("?")
		}
	}
	return false
}
