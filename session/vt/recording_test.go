package vt_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"warren/session/vt"
)

// inPieces calls check with output cut into pieces of every length.
func inPieces(output string, check func(pieces [][]byte)) {
	for size := 1; size <= len(output); size++ {
		check(slices.Collect(slices.Chunk([]byte(output), size)))
	}
}

func TestClipboardFilter(t *testing.T) {
	for output, want := range map[string]string{
		"a\x1b]52;c;c2VjcmV0\ab":                     "a\x1b]52;\ab",
		"\x1b\x1b]52;;YQ==\x1b\\\x1b]52;p;Yg==\aend": "\x1b\x1b]52;\x1b\\\x1b]52;\aend",
		"\x1b]52;c;word and more\r\nnext":            "\x1b]52; and more\r\nnext",
		"\x1b]520;kept\a\x1b[31mred ]52;kept":        "\x1b]520;kept\a\x1b[31mred ]52;kept",
	} {
		inPieces(output, func(pieces [][]byte) {
			var filter vt.ClipboardFilter
			var got, given []byte
			for _, piece := range pieces {
				got = append(got, filter.Filter(piece)...)
				given = append(given, piece...)
			}
			if string(got) != want || string(given) != output {
				t.Errorf("%q became %q, and was left as %q; want %q", pieces, got, given, want)
			}
		})
	}
}

func linesOf(pieces ...[]byte) (got []string) {
	lines := vt.Lines{Line: func(line []byte) { got = append(got, string(line)) }}
	for _, piece := range pieces {
		lines.Add(piece)
	}
	lines.End()
	return got
}

func TestLines(t *testing.T) {
	for output, want := range map[string][]string{
		"\x1b]0;title\a\x1b[1;32mkim\x1b[m$ \x1b(Bls\r\na\tb\r\n": {"kim$ ls", "a b"},
		"rm -rä\b\x1b[Kf /tmp\r\n":                                {"rm -rf /tmp"},
		"systemctl res \rtart nginx\r\n":                          {"systemctl restart nginx"},
		"10%\r20%\r\n":                                            {"10%", "20%"},
		"\x1b[2;1Hone\x1b[3;1Htwo\x1b[1Cwords\x1bP+q\x1b\\!":      {"one", "two words!"},
		"$ chmod 600 f\r\x1b[C\x1b[C\x1b[5@sudo \r\n":             {"$ chmod 600 f", "$ sudo chmod 600 f"},
		"rm /srv/ä\b\b\b\b\b\b-rf /srv/ä\x1b[6D\r\n":              {"rm -rf /srv/ä"},
		"ls -läa x\x1b[4D\x1b[2P\r\n":                             {"ls -l x"},
		"ab\b \b\r\n":                                             {"a"},
		"\x1b]0;no end\r\nseen":                                   {"seen"},
	} {
		inPieces(output, func(pieces [][]byte) {
			if got := linesOf(pieces...); !slices.Equal(got, want) {
				t.Errorf("%q gives %q, want %q", pieces, got, want)
			}
		})
	}
}

func TestALongLineHidesNoText(t *testing.T) {
	needle := strings.Repeat("n", vt.LineOverlap)
	for before := 3800; before < 4200; before++ {
		lines := linesOf([]byte(strings.Repeat("x", before) + needle + "y"))
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, needle) }) {
			t.Fatalf("no line has the text that follows %d bytes", before)
		}
	}
}

func TestLinesAreTheSameInAnyPiecesAndStayBounded(t *testing.T) {
	parts := []string{"a", "ä", "\xc3", "\x80", " ", "\r", "\b", "\x1b[", "\x1b[3@", "\x1b[9999@", "\x1b[2P", "\x1b[C", "\x1b[4D", "\x1b[K", " \rb", strings.Repeat("x", 900)}
	random := rand.New(rand.NewPCG(45, 1))
	for range 2000 {
		var pieces [][]byte
		for range 40 {
			pieces = append(pieces, []byte(parts[random.IntN(len(parts))]))
		}
		whole := linesOf(slices.Concat(pieces...))
		tooLong := slices.ContainsFunc(whole, func(line string) bool { return len(line) > 4096 })
		if tooLong || !slices.Equal(whole, linesOf(pieces...)) {
			t.Fatalf("%.20q gives %.20q", pieces, whole)
		}
	}
}
