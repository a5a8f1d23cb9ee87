package notice

import (
	"strings"
	"testing"
)

func TestLongWordsFit(t *testing.T) {
	c, err := NewCanvas(10, 10, 2)
	if err != nil {
		t.Fatal(err)
	}
	s := Style{14, false, textColour()}
	for _, words := range []string{"", "short", strings.Repeat("W", 300), strings.Repeat("word ", 80), "漢字 \u202e מרחב"} {
		lines, err := c.wrapText(s, words, 300, 3)
		if err != nil || len(lines) > 3 {
			t.Fatalf("%q: %d lines, %v", words, len(lines), err)
		}
		for _, l := range lines {
			if w, err := c.Width(s, l); err != nil || w > 300 {
				t.Errorf("%q is %d wide, %v", l, w, err)
			}
		}
	}
}
