package diagnostics

import (
	"bytes"
	"encoding/base32"
	"encoding/base64"
	"encoding/hex"
	"strconv"
)

const (
	// pieceLength is the length, in characters, of the pieces by which an encoded secret is
	// recognised: 80 bits of hex, 100 of base32, 120 of base64. Matching pieces finds a secret that
	// is embedded in something longer, broken into lines, or truncated.
	pieceLength = 20
	// rawPieceLength applies to a secret's raw bytes, and lossyPieceLength to its bytes after JSON
	// has replaced invalid UTF-8.
	rawPieceLength   = 8
	lossyPieceLength = 16
)

// encoding is one form in which secrets may appear in text, such as hex or base64. It holds the
// pieces of the known secrets in that form, for the Redactor to search for.
type encoding struct {
	// normalise prepares a text for the search. It drops separators, and converts the rest to one
	// case and one alphabet.
	normalise func(layer) layer
	// encode returns the normalised forms of a secret.
	encode func(secret []byte) [][]byte
	length int
	pieces map[int]map[string]struct{} // by length
}

func newEncodings() []encoding {
	return []encoding{
		{normalise: normaliseCase, encode: encodeRaw, length: rawPieceLength},
		{normalise: normaliseCase, encode: encodeLossy, length: lossyPieceLength},
		{normalise: normaliseHex, encode: encodeHex, length: pieceLength},
		{normalise: normaliseBase64, encode: encodeBase64, length: pieceLength},
		{normalise: normaliseBase32, encode: encodeBase32, length: pieceLength},
		{normalise: normaliseDecimal, encode: encodeDecimal, length: pieceLength},
	}
}

// addSecret records every piece of each encoded form of secret.
func (e *encoding) addSecret(secret []byte) {
	if e.pieces == nil {
		e.pieces = map[int]map[string]struct{}{}
	}

	for _, s := range e.encode(secret) {
		n := min(e.length, len(s))
		if n > 0 && e.pieces[n] == nil {
			e.pieces[n] = map[string]struct{}{}
		}
		for i := 0; n > 0 && i+n <= len(s); i++ {
			e.pieces[n][string(s[i:i+n])] = struct{}{}
		}
	}
}

// findSecrets adds to hidden the ranges in which l has a piece of a known secret.
func (e *encoding) findSecrets(l layer, hidden *spans) {
	if len(e.pieces) == 0 {
		return
	}

	in := e.normalise(l)
	for n, set := range e.pieces {
		for i := 0; i+n <= len(in.text); i++ {
			if _, ok := set[string(in.text[i:i+n])]; ok {
				hidden.add(in.originalSpan(i, i+n))
			}
		}
	}
}

func toLower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		c += 'a' - 'A'
	}
	return c
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isAlphanumeric(c byte) bool { return isDigit(c) || ('a' <= toLower(c) && toLower(c) <= 'z') }

func normaliseCase(l layer) layer {
	return l.mapBytes(func(i int) (byte, bool) { return toLower(l.text[i]), true })
}

func lowerBytes(s []byte) []byte { return normaliseCase(layer{text: s}).text }

// encodeRaw returns the secret's raw bytes, and a variant with plus signs in place of spaces.
func encodeRaw(secret []byte) [][]byte {
	return [][]byte{lowerBytes(secret), lowerBytes(bytes.ReplaceAll(secret, []byte(" "), []byte("+")))}
}

// encodeLossy returns pieces of the secret as JSON writes it, with invalid UTF-8 replaced by
// U+FFFD. It omits pieces that consist almost entirely of U+FFFD.
func encodeLossy(secret []byte) (out [][]byte) {
	const minIntactBytes = 4
	s := lowerBytes([]byte(string([]rune(string(secret)))))
	intact := bytes.ReplaceAll(s, []byte("\uFFFD"), make([]byte, len("\uFFFD"))) // zeroed, so that partial replacements count too

	for i := 0; i+lossyPieceLength <= len(s); i++ {
		if lossyPieceLength-bytes.Count(intact[i:i+lossyPieceLength], []byte{0}) >= minIntactBytes {
			out = append(out, s[i:i+lossyPieceLength])
		}
	}
	return out
}

// normaliseHex keeps only hex digits, and drops the prefix 0x.
func normaliseHex(l layer) layer {
	return l.mapBytes(func(i int) (byte, bool) {
		c := toLower(l.text[i])
		prefix := c == '0' && i+1 < len(l.text) && toLower(l.text[i+1]) == 'x'
		isHexDigit := isDigit(c) || ('a' <= c && c <= 'f')
		return c, isHexDigit && !prefix
	})
}

// encodeHex returns the secret with two digits per byte, and without leading zeros as Go's %#v
// writes it.
func encodeHex(secret []byte) [][]byte {
	var unpadded []byte
	for _, b := range secret {
		unpadded = strconv.AppendUint(unpadded, uint64(b), 16)
	}
	return [][]byte{[]byte(hex.EncodeToString(secret)), unpadded}
}

// normaliseBase64 keeps the characters of both alphabets of RFC 4648, mapped to the standard
// alphabet.
func normaliseBase64(l layer) layer {
	return l.mapBytes(func(i int) (byte, bool) {
		switch c := l.text[i]; {
		case c == '-':
			return '+', true
		case c == '_':
			return '/', true
		default:
			return c, isAlphanumeric(c) || c == '+' || c == '/'
		}
	})
}

func encodeBase64(secret []byte) [][]byte {
	return encodeAtEachOffset(secret, 3, 6, base64.RawStdEncoding.EncodeToString)
}

// normaliseBase32 keeps the characters of both alphabets of RFC 4648, and drops group separators.
func normaliseBase32(l layer) layer {
	return l.mapBytes(func(i int) (byte, bool) {
		c := toLower(l.text[i])
		return c, isAlphanumeric(c)
	})
}

func encodeBase32(secret []byte) [][]byte {
	std := base32.StdEncoding.WithPadding(base32.NoPadding)
	extended := base32.HexEncoding.WithPadding(base32.NoPadding)

	var out [][]byte
	for _, s := range append(encodeAtEachOffset(secret, 5, 5, std.EncodeToString), encodeAtEachOffset(secret, 5, 5, extended.EncodeToString)...) {
		out = append(out, lowerBytes(s))
	}
	return out
}

// encodeAtEachOffset returns the encodings of a secret inside longer data, in which it may begin at
// any byte of a block. It keeps only the characters that depend on the secret alone. block is the
// bytes per block, and bits the bits per character.
func encodeAtEachOffset(secret []byte, block, bits int, encode func([]byte) string) (out [][]byte) {
	for offset := range block {
		s := encode(append(make([]byte, offset), secret...))
		out = append(out, []byte(s[(8*offset+bits-1)/bits:8*(offset+len(secret))/bits]))
	}
	return out
}

// normaliseDecimal keeps only decimal numbers, with one space between them.
func normaliseDecimal(l layer) layer {
	return l.mapBytes(func(i int) (byte, bool) {
		if c := l.text[i]; isDigit(c) {
			return c, true
		}
		return ' ', i == 0 || isDigit(l.text[i-1])
	})
}

func encodeDecimal(secret []byte) [][]byte {
	var out []byte
	for i, b := range secret {
		if i > 0 {
			out = append(out, ' ')
		}
		out = strconv.AppendUint(out, uint64(b), 10)
	}
	return [][]byte{out}
}
