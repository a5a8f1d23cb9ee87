package notice

import (
	"bytes"
	"testing"

	"warren/session/screen"
)

func TestThePersonIsToldOfARecording(t *testing.T) {
	var questions [][]byte
	var widths []int
	for _, recorded := range []bool{false, true} {
		w := screen.Watching{Technician: "anna", Control: true, Recorded: recorded}
		banner, err := NewBanner(w)
		if err != nil {
			t.Fatal(err)
		}
		widths = append(widths, banner.Size.X)
		question := Question{Watching: w}
		canvas, err := question.Draw(1, 30)
		if err != nil {
			t.Fatal(err)
		}
		questions = append(questions, canvas.Pixels())
	}
	if widths[1] <= widths[0] || bytes.Equal(questions[0], questions[1]) {
		t.Errorf("the banners are %d wide, or the questions look the same", widths)
	}
}
