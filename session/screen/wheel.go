package screen

import warrenv1 "warren/api/warren/v1"

const (
	notch = 120
	// maxTurn bounds one message's notches.
	maxTurn = 100
)

// Wheel makes clicks of buttons 4 to 7 out of a viewer's scrolling, as X11 and RFB want
// it. What is left of a notch waits for more, and is forgotten when the wheel turns round.
type Wheel struct{ x, y int }

// Turn gives a button for each whole notch.
func (w *Wheel) Turn(by *warrenv1.ScreenWheel) []byte {
	return append(notches(&w.x, int(by.GetDx()), 6, 7), notches(&w.y, int(by.GetDy()), 4, 5)...)
}

func notches(left *int, more int, back, forth byte) (buttons []byte) {
	if (*left < 0) != (more < 0) && more != 0 {
		*left = 0
	}
	*left += min(max(more, -maxTurn*notch), maxTurn*notch)
	for ; *left >= notch; *left -= notch {
		buttons = append(buttons, forth)
	}
	for ; *left <= -notch; *left += notch {
		buttons = append(buttons, back)
	}
	return buttons
}
