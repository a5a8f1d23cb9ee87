package invite

import (
	"crypto/ed25519"
	"crypto/sha256"
	_ "embed"
	"strings"

	"warren/mesh/identity"
)

const (
	phraseWords = 6
	wordBits    = 11
)

//go:embed words.txt
var wordsText string

// wordList returns the 2^wordBits words. Each word encodes wordBits bits of a phrase by its index.
func wordList() []string { return strings.Split(strings.TrimSuffix(wordsText, "\n"), "\n") }

// Phrase returns the six words that the joiner and the approver read to each other. They encode 66
// bits of SHA-256(node key || invite ID || mesh ID). No controller chooses any of these inputs.
func Phrase(node ed25519.PublicKey, id ID, mesh identity.MeshID) string {
	h := sha256.New()
	h.Write(node)
	h.Write(id[:])
	h.Write(mesh[:])
	sum := h.Sum(nil)

	list := wordList()
	out := make([]string, phraseWords)
	for i := range out {
		// Read the three bytes that contain the word's bits, and cut those bits out.
		bit := i * wordBits
		n := uint32(sum[bit/8])<<16 | uint32(sum[bit/8+1])<<8 | uint32(sum[bit/8+2])
		out[i] = list[n>>(24-wordBits-bit%8)&(1<<wordBits-1)]
	}
	return strings.Join(out, " ")
}
