package runner

import (
	"bytes"
	"slices"
	"strings"

	"warren/fleet/job"
)

const (
	masked = "***"
	// shortestLine is the least that a line of a longer secret needs to be masked by
	// itself; "{" would be everywhere.
	shortestLine = 8
	// shortestWrapped is the least that a secret needs to be masked across line breaks.
	shortestWrapped = 4
	// maxGap bounds the blank space around such a break, in bytes.
	maxGap = 256
)

// mask replaces secrets in a stream, however it is cut into pieces, and also
// where a program has wrapped its lines within one, as PowerShell does with errors.
type mask struct {
	secrets [][]byte // longest first
	// held is the end of the stream so far, where a secret may be beginning.
	held []byte
}

func newMask(secrets map[string]string, held []byte) *mask {
	m := &mask{held: held}
	for _, secret := range secrets {
		if secret = strings.TrimSpace(secret); secret == "" {
			continue
		}
		m.secrets = append(m.secrets, []byte(secret))
		for line := range strings.Lines(secret) {
			if line = strings.TrimSpace(line); len(line) >= shortestLine && line != secret {
				m.secrets = append(m.secrets, []byte(line))
			}
		}
	}
	slices.SortFunc(m.secrets, func(a, b []byte) int { return len(b) - len(a) })
	return m
}

// filter gives what can be passed on after b. The result may be b itself.
func (m *mask) filter(b []byte) []byte {
	if len(m.secrets) == 0 {
		return b
	}
	return m.replace(slices.Concat(m.held, b), false)
}

// flush gives the rest, at the end of the stream.
func (m *mask) flush() []byte { return m.replace(m.held, true) }

func (m *mask) replace(b []byte, last bool) (out []byte) {
	// next is where each secret is next, whole or cut off by the end of b.
	next := slices.Repeat([]place{{-1, -1}}, len(m.secrets))
	for at := 0; ; {
		first := place{len(b), cutOff}
		for i, secret := range m.secrets {
			if next[i].start < at {
				next[i] = find(b, at, secret, last)
			}
			if next[i].start < first.start {
				first = next[i]
			}
		}
		out = append(out, b[at:first.start]...)
		if first.length == cutOff {
			m.held = slices.Clone(b[first.start:])
			return out
		}
		out = append(out, masked...)
		at = first.start + first.length
	}
}

// place is where a secret is in some output.
type place struct{ start, length int }

// cutOff is the length of a secret that the end of the output so far may have cut off.
const cutOff = -1

// find is where secret is in b from some byte on, else the end of b. Unless b is the
// last of the stream, a beginning at its end counts.
func find(b []byte, from int, secret []byte, last bool) place {
	for ; ; from++ {
		i := bytes.IndexByte(b[from:], secret[0])
		if i < 0 {
			return place{len(b), cutOff}
		}
		from += i
		// The spool has room for that much of what is held back.
		window := b[from:min(len(b), from+job.MaxSecrets)]
		if n := match(window, secret); n > 0 || n == cutOff && !last && len(window) < job.MaxSecrets {
			return place{from, n}
		}
	}
}

// match is the length of secret at the beginning of b: 0 if it is not there, or cutOff.
// Blank space with a line break may stand between any two of its bytes, or for blank
// space of its own.
func match(b, secret []byte) int {
	const blank = " \t\r\n"
	wraps := len(secret) >= shortestWrapped
	n := 0
	for len(secret) > 0 {
		rest := bytes.TrimLeft(secret, blank)
		own := secret[:len(secret)-len(rest)]
		start := n
		broken := false
		// PowerShell 7 begins the further lines of a message with a bar.
		for ; n < len(b) && (strings.IndexByte(blank, b[n]) >= 0 || broken && b[n] == '|' && rest[0] != '|'); n++ {
			broken = broken || b[n] == '\n'
		}
		switch gap := b[start:n]; {
		case len(gap) > len(own)+maxGap, !wraps && !bytes.HasPrefix(own, gap):
			return 0
		case n == len(b):
			return cutOff
		case b[n] != rest[0], !(wraps && broken) && !bytes.Equal(gap, own):
			return 0
		}
		secret = rest[1:]
		n++
	}
	return n
}
