package runner

import (
	"bytes"
	"slices"
	"unicode/utf8"
)

// recoder makes UTF-8 of the output of Windows programs, which is in UTF-8 or in the
// console's code page, line by line. From a piece with a NUL byte on, a stream is not
// text, and passes as it is.
type recoder struct {
	decode func([]byte) []byte
	// held is the end of a line, from its first byte that is not ASCII.
	held   []byte
	binary bool
}

// maxRecoded is the longest line that is judged whole.
const maxRecoded = 4 << 10

// filter gives what can be passed on after b.
func (r *recoder) filter(b []byte) []byte {
	if r.binary = r.binary || bytes.IndexByte(b, 0) >= 0; r.binary {
		b = slices.Concat(r.held, b)
		r.held = nil
		return b
	}
	b = slices.Concat(r.held, b)
	cut := bytes.LastIndexByte(b, '\n') + 1
	for cut < len(b) && b[cut] < utf8.RuneSelf {
		cut++
	}
	out := r.lines(b[:cut:cut])
	if r.held = b[cut:]; len(r.held) > maxRecoded {
		out = append(out, r.idle()...)
	}
	return out
}

// idle gives what is held of a line whose end does not come, but for what may be the
// beginning of a character in UTF-8.
func (r *recoder) idle() []byte {
	cut := len(r.held)
	for i := max(0, cut-utf8.UTFMax+1); i < cut; i++ {
		if !utf8.FullRune(r.held[i:]) && utf8.Valid(r.held[:i]) {
			cut = i
		}
	}
	out := r.lines(r.held[:cut:cut])
	r.held = r.held[cut:]
	return out
}

// flush gives the rest, at the end of the stream.
func (r *recoder) flush() []byte {
	out := r.lines(r.held)
	r.held = nil
	return out
}

func (r *recoder) lines(b []byte) (out []byte) {
	if utf8.Valid(b) {
		return b
	}
	for line := range bytes.Lines(b) {
		if !utf8.Valid(line) {
			line = r.decode(line)
		}
		out = append(out, line...)
	}
	return out
}
