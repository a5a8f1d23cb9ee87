package screen

import warrenv1 "warren/api/warren/v1"

const (
	// notch is the scroll distance of one click of the wheel.
	notch = 120
	// maxNotches bounds one message's notches.
	maxNotches = 100
)

// Wheel converts a viewer's scrolling to clicks of buttons 4 to 7, as X11 and RFB expect. A
// fraction of a notch is carried over to the next call, unless the direction reverses.
type Wheel struct{ x, y int }

// Turn returns a button to click for each whole notch.
func (w *Wheel) Turn(by *warrenv1.ScreenWheel) []byte {
	return append(takeNotches(&w.x, int(by.GetDx()), 6, 7), takeNotches(&w.y, int(by.GetDy()), 4, 5)...)
}

func takeNotches(remainder *int, delta int, backButton, forwardButton byte) (buttons []byte) {
	if (*remainder < 0) != (delta < 0) && delta != 0 {
		*remainder = 0
	}
	*remainder += min(max(delta, -maxNotches*notch), maxNotches*notch)

	for ; *remainder >= notch; *remainder -= notch {
		buttons = append(buttons, forwardButton)
	}
	for ; *remainder <= -notch; *remainder += notch {
		buttons = append(buttons, backButton)
	}
	return buttons
}
