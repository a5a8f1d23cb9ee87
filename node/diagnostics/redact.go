package diagnostics

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"warren/node/statedir"
)

// Redactor removes secrets from text: the secrets that it was created with, in their common
// encodings, and anything that looks like one of warren's secrets.
type Redactor struct{ encodings []encoding }

const removed = "[removed]"

// NewRedactor returns a Redactor for the secrets. It ignores short secrets, since they could match
// any word.
func NewRedactor(secrets ...[]byte) *Redactor {
	const minLength = 8
	encodings := newEncodings()
	for _, s := range secrets {
		if len(s) >= minLength {
			for i := range encodings {
				encodings[i].addSecret(s)
			}
		}
	}
	return &Redactor{encodings}
}

// Of returns a Redactor for the private keys in a state directory. It skips keys that this user
// cannot read, since the user cannot leak those either.
func Of(files statedir.Files) *Redactor {
	var secrets [][]byte
	if k, err := files.NodeKey(); err == nil {
		secrets = append(secrets, k.Seed())
	}
	if t, err := files.Technician(); err == nil {
		secrets = append(secrets, t.Seed)
	}
	if t, err := files.Tunnel(); err == nil {
		secrets = append(secrets, t.WireGuard, t.Disco)
	}
	if k, err := files.ConsoleKey(); err == nil {
		secrets = append(secrets, k)
	}
	if text, err := os.ReadFile(files.Dir().Recovery()); err == nil {
		if k, err := statedir.ReadRecoveryKey(text); err == nil {
			secrets = append(secrets, k.Seed())
		}
	}

	return NewRedactor(secrets...)
}

// secretPatterns returns patterns that recognise secrets by their form alone.
func secretPatterns() []*regexp.Regexp {
	return []*regexp.Regexp{
		// Invite links, and their bodies alone.
		regexp.MustCompile(`(?:https?|warren)://[^\s"']*#[^\s"']*`),
		regexp.MustCompile(`w1\.[A-Za-z0-9_-]{16,}`),
		// A recovery key, as init writes it or people type it: 32 bytes in groups
		// of four.
		regexp.MustCompile(`(?i)\b(?:[A-Z2-7]{4}-?){12}[A-Z2-7]{4}\b`),
		// Keys of age, and PEM.
		regexp.MustCompile(`(?i)AGE-(?:SECRET|PLUGIN)-[A-Z0-9-]+`),
		regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)`),
		// Values that are labelled as secrets, such as password=....
		regexp.MustCompile(`(?i)\b[\w-]*(?:passphrase|password|passwd|secret|token|api[_-]?key|recovery[_-]?key|private[_-]?key)["']?\s*[:=]\s*(?:"[^"\n]*"|'[^'\n]*'|[^\s,;}]+)`),
	}
}

// maxLayers is how many times a secret may have been quoted, such as a link in an error, quoted in
// a log line, inside JSON.
const maxLayers = 3

// Text returns s with its secrets replaced by "[removed]". It searches s, and then each layer that
// results from undoing one more level of quoting. Matches are mapped back to their ranges in s.
func (r *Redactor) Text(s string) string {
	var hidden spans
	layer := originalLayer(s)
	for range maxLayers + 1 {
		for i := range r.encodings {
			r.encodings[i].findSecrets(layer, &hidden)
		}
		for _, re := range secretPatterns() {
			for _, at := range re.FindAllIndex(layer.text, -1) {
				hidden.add(layer.originalSpan(at[0], at[1]))
			}
		}

		next, quoted := unquoteLayer(layer)
		if !quoted {
			break
		}
		layer = next
	}
	return hidden.removeFrom(s)
}

// span is a byte range of a text, and spans lists the ranges to remove.
type (
	span  struct{ from, to int }
	spans []span
)

// add appends s, or merges it into the last span. Most spans overlap, being pieces of one secret.
func (h *spans) add(s span) {
	if n := len(*h); n > 0 && (*h)[n-1].from <= s.from && s.from <= (*h)[n-1].to {
		(*h)[n-1].to = max((*h)[n-1].to, s.to)
		return
	}
	*h = append(*h, s)
}

// removeFrom returns s with the spans replaced by a marker. It also removes the character at each
// end of a span if that may encode bits of both a secret and its neighbour.
func (h spans) removeFrom(s string) string {
	slices.SortFunc(h, func(a, b span) int { return a.from - b.from })

	var out strings.Builder
	done := 0
	for i := 0; i < len(h); {
		from := h[i].from
		to := h[i].to
		for i++; i < len(h) && h[i].from <= to; i++ {
			to = max(to, h[i].to)
		}

		if from > 0 && isBase64Char(s[from-1]) {
			from--
		}
		if to < len(s) && isBase64Char(s[to]) {
			to++
		}

		out.WriteString(s[done:max(done, from)])
		out.WriteString(removed)
		done = max(done, to)
	}

	out.WriteString(s[done:])
	return out.String()
}

// isBase64Char reports whether c is in either base64 alphabet, which also covers base32 and hex.
func isBase64Char(c byte) bool {
	return isAlphanumeric(c) || strings.IndexByte("+/-_", c) >= 0
}
