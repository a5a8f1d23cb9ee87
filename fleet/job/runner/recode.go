package runner

import (
	"bytes"
	"slices"
	"unicode/utf8"
)

// recoder converts the output of Windows programs to UTF-8. Each line may be in UTF-8 or in the
// console's code page. From the first chunk with a NUL byte on, the stream counts as binary and is
// passed through unchanged.
type recoder struct {
	decode func([]byte) []byte
	// pending is the end of an incomplete line, from its first non-ASCII byte.
	pending []byte
	binary  bool
}

// maxRecoded is the longest line whose encoding is detected as a whole.
const maxRecoded = 4 << 10

// filter takes the next chunk, and returns the converted output that is ready.
func (r *recoder) filter(b []byte) []byte {
	r.binary = r.binary || bytes.IndexByte(b, 0) >= 0
	if r.binary {
		b = slices.Concat(r.pending, b)
		r.pending = nil
		return b
	}

	// Convert the complete lines, and the ASCII start of the last line, which is the same in both
	// encodings. The rest waits for the end of its line.
	b = slices.Concat(r.pending, b)
	cut := bytes.LastIndexByte(b, '\n') + 1
	for cut < len(b) && b[cut] < utf8.RuneSelf {
		cut++
	}

	out := r.convertLines(b[:cut:cut])
	r.pending = b[cut:]
	if len(r.pending) > maxRecoded {
		out = append(out, r.flushPartialLine()...)
	}
	return out
}

// flushPartialLine returns the pending bytes of a line whose end has not arrived. It keeps only
// bytes that may begin a UTF-8 character.
func (r *recoder) flushPartialLine() []byte {
	cut := len(r.pending)
	for i := max(0, cut-utf8.UTFMax+1); i < cut; i++ {
		if !utf8.FullRune(r.pending[i:]) && utf8.Valid(r.pending[:i]) {
			cut = i
		}
	}

	out := r.convertLines(r.pending[:cut:cut])
	r.pending = r.pending[cut:]
	return out
}

// flush returns the remaining output at the end of the stream.
func (r *recoder) flush() []byte {
	out := r.convertLines(r.pending)
	r.pending = nil
	return out
}

func (r *recoder) convertLines(b []byte) (out []byte) {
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
