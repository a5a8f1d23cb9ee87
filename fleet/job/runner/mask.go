package runner

import (
	"bytes"
	"slices"
	"strings"

	"warren/fleet/job"
)

const (
	masked = "***"
	// minMaskedLine is the length from which a single line of a multi-line secret is masked by
	// itself. A line such as "{" would match everywhere.
	minMaskedLine = 8
	// minWrappedSecret is the length from which a secret is also masked across line breaks.
	minWrappedSecret = 4
	// maxGap limits the white space around such a break, in bytes.
	maxGap = 256
)

// mask replaces secrets in a stream of output, however the stream is split into chunks. It also
// finds a secret across a wrapped line, as in PowerShell's error messages.
type mask struct {
	secrets [][]byte // longest first
	// pending is the end of the stream so far, which is held back since it may begin a secret.
	pending []byte
}

func newMask(secrets map[string]string, pending []byte) *mask {
	m := &mask{pending: pending}
	for _, secret := range secrets {
		if secret = strings.TrimSpace(secret); secret == "" {
			continue
		}
		m.secrets = append(m.secrets, []byte(secret))
		for line := range strings.Lines(secret) {
			if line = strings.TrimSpace(line); len(line) >= minMaskedLine && line != secret {
				m.secrets = append(m.secrets, []byte(line))
			}
		}
	}

	slices.SortFunc(m.secrets, func(a, b []byte) int { return len(b) - len(a) })
	return m
}

// filter takes the next chunk, and returns the masked output that is ready. That may be b itself.
func (m *mask) filter(b []byte) []byte {
	if len(m.secrets) == 0 {
		return b
	}
	return m.replaceSecrets(slices.Concat(m.pending, b), false)
}

// flush returns the remaining output at the end of the stream.
func (m *mask) flush() []byte { return m.replaceSecrets(m.pending, true) }

// replaceSecrets returns b with its secrets masked. Unless b is the stream's last chunk, an end of
// b that may begin a secret is moved to m.pending instead.
func (m *mask) replaceSecrets(b []byte, last bool) (out []byte) {
	// next has the next occurrence of each secret, whole or cut off by the end of b.
	next := slices.Repeat([]span{{-1, -1}}, len(m.secrets))
	for at := 0; ; {
		first := span{len(b), cutOff}
		for i, secret := range m.secrets {
			if next[i].start < at {
				next[i] = findSecret(b, at, secret, last)
			}
			if next[i].start < first.start {
				first = next[i]
			}
		}

		out = append(out, b[at:first.start]...)
		if first.length == cutOff {
			m.pending = slices.Clone(b[first.start:])
			return out
		}
		out = append(out, masked...)
		at = first.start + first.length
	}
}

// span is the position of a secret in the output.
type span struct{ start, length int }

// cutOff is the span length of a partial match at the end of the output so far.
const cutOff = -1

// findSecret returns the first occurrence of secret in b[from:], or a cutOff span at the end of b
// if there is none. Unless b is the stream's last chunk, a partial match at its end counts too.
func findSecret(b []byte, from int, secret []byte, last bool) span {
	for ; ; from++ {
		i := bytes.IndexByte(b[from:], secret[0])
		if i < 0 {
			return span{len(b), cutOff}
		}
		from += i

		// The spool, which stores the pending bytes, has space for only job.MaxSecrets of them.
		window := b[from:min(len(b), from+job.MaxSecrets)]
		n := matchSecret(window, secret)
		mayContinue := n == cutOff && !last && len(window) < job.MaxSecrets
		if n > 0 || mayContinue {
			return span{from, n}
		}
	}
}

// matchSecret returns how many bytes at the start of b match secret: 0 if it does not match, or
// cutOff if b ends first. White space that contains a line break may appear between any two bytes
// of the secret, or in place of the secret's own white space.
func matchSecret(b, secret []byte) int {
	const whiteSpace = " \t\r\n"
	wraps := len(secret) >= minWrappedSecret
	n := 0
	// Each round matches the white space before the secret's next visible byte, and then that byte.
	for len(secret) > 0 {
		rest := bytes.TrimLeft(secret, whiteSpace)
		secretSpace := secret[:len(secret)-len(rest)]
		start := n
		sawLineBreak := false
		for ; n < len(b); n++ {
			// PowerShell 7 begins the continuation lines of a message with a bar.
			isContinuationBar := sawLineBreak && b[n] == '|' && rest[0] != '|'
			if strings.IndexByte(whiteSpace, b[n]) < 0 && !isContinuationBar {
				break
			}
			sawLineBreak = sawLineBreak || b[n] == '\n'
		}

		switch gap := b[start:n]; {
		// The gap is too long, or it differs from the white space of a secret that is too short to
		// be matched across lines.
		case len(gap) > len(secretSpace)+maxGap, !wraps && !bytes.HasPrefix(secretSpace, gap):
			return 0
		case n == len(b):
			return cutOff
		// The byte differs, or the white space differs without a line break that would explain it.
		case b[n] != rest[0], !(wraps && sawLineBreak) && !bytes.Equal(gap, secretSpace):
			return 0
		}

		secret = rest[1:]
		n++
	}
	return n
}
