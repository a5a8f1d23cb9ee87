package notice

import (
	"errors"
	"fmt"
	"image"
	"strings"
	"time"

	"warren/session/screen"
)

const (
	// The size of the dialog is in units, which are pixels at about 96 dots per inch.
	dialogWidth, dialogHeight = 520, 286
	// Armed is how long the dialog is shown before it accepts an answer. Keys and clicks during
	// that time were meant for another window.
	Armed = 800 * time.Millisecond
)

// Question is the dialog that asks the local user to allow or deny a technician's session. The
// focus starts on Deny.
type Question struct {
	// Watching describes the requested session: who asks, why, and for what access.
	Watching screen.Watching

	allowFocused bool   // otherwise Deny has the focus
	pressed      Effect // the effect of the button that the pointer holds down
}

// QuestionSize returns the size of the dialog, in units.
func QuestionSize() image.Point { return image.Pt(dialogWidth, dialogHeight) }

// AllowButton returns the bounds of the Allow button, in units.
func AllowButton() image.Rectangle {
	return image.Rect(dialogWidth-128, dialogHeight-58, dialogWidth-24, dialogHeight-22)
}

// DenyButton returns the bounds of the Deny button, in units.
func DenyButton() image.Rectangle {
	return image.Rect(dialogWidth-128-16-104, dialogHeight-58, dialogWidth-128-16, dialogHeight-22)
}

// Effect is what a key or a click does to a question.
type Effect int

// After Refocused the dialog must be drawn again.
const (
	Nothing Effect = iota
	Refocused
	Allowed
	Denied
)

// Err returns nil for Allowed, and screen.ErrNoConsent for any other effect.
func (e Effect) Err() error {
	if e == Allowed {
		return nil
	}
	return screen.ErrNoConsent
}

// Key is what a key means to a question.
type Key int

// Escape cancels; Tab, Left and Right go to the next button; Enter and Space choose.
const (
	KeyOther Key = iota
	KeyCancel
	KeyNext
	KeyChoose
)

// Key handles a key press.
func (q *Question) Key(k Key) Effect {
	switch {
	case k == KeyChoose && q.allowFocused:
		return Allowed
	case k == KeyChoose, k == KeyCancel:
		return Denied
	case k == KeyNext, q.allowFocused: // any other key is stray typing, and moves the focus back to Deny
		q.allowFocused = !q.allowFocused
		return Refocused
	}
	return Nothing
}

// Press handles the press of a pointer button at a position, in units.
func (q *Question) Press(at image.Point, primary bool) {
	q.pressed = Nothing
	if primary { // the wheel must not be able to give consent
		q.pressed = buttonAt(at)
	}
}

// Release handles the release of the primary button. It answers the question only if the press was
// on the same dialog button.
func (q *Question) Release(at image.Point) Effect {
	pressed := q.pressed
	q.pressed = Nothing
	if buttonAt(at) != pressed {
		return Nothing
	}
	return pressed
}

func buttonAt(at image.Point) Effect {
	switch {
	case at.In(AllowButton()):
		return Allowed
	case at.In(DenyButton()):
		return Denied
	}
	return Nothing
}

// Draw paints the dialog with the number of seconds left to answer, at scale pixels per unit.
func (q *Question) Draw(scale, seconds int) (*Canvas, error) {
	c, err := NewCanvas(dialogWidth, dialogHeight, scale)
	if err != nil {
		return nil, err
	}

	session := q.Watching

	// A white background, with a blue stripe along the top.
	c.Fill(image.Rect(0, 0, dialogWidth, dialogHeight), Paper())
	c.Fill(image.Rect(0, 0, dialogWidth, 6), Accent())
	c.drawBorder(image.Rect(0, 0, dialogWidth, dialogHeight), 1, borderColour())

	title := "May this screen be looked at?"
	explanation := "They see all of the screen, and cannot touch anything."
	if session.Control {
		title = "May this computer be controlled?"
		explanation = "They see all of the screen and use keyboard and pointer."
	}
	if session.Recorded {
		title = strings.TrimSuffix(title, "?") + " and recorded?"
	}

	var drawErr error
	drawLine := func(y int, s Style, text string) {
		if _, err := c.Text(24, y, s, text); err != nil {
			drawErr = errors.Join(drawErr, err)
		}
	}
	drawWrapped := func(y int, s Style, text string, maxLines int) {
		lines, err := c.wrapText(s, text, dialogWidth-48, maxLines)
		drawErr = errors.Join(drawErr, err)
		for i, l := range lines {
			drawLine(y+19*i, s, l)
		}
	}

	bodyStyle := Style{Size: 14, Color: textColour()}
	drawLine(42, Style{Size: 19, Bold: true, Color: textColour()}, title)
	drawWrapped(76, Style{Size: 15, Bold: true, Color: textColour()}, fmt.Sprintf("%s, of the mesh %s, asks.", session.Technician, session.Mesh), 1)
	drawWrapped(99, bodyStyle, explanation, 1)
	reason := "They gave no reason."
	if session.Reason != "" {
		reason = "Reason: " + session.Reason
	}
	drawWrapped(130, bodyStyle, reason, 3)

	drawLine(dialogHeight-34, Style{Size: 13, Color: faintColour()}, fmt.Sprintf("No answer is a no, in %d s.", seconds))
	drawErr = errors.Join(drawErr,
		c.drawButton(DenyButton(), "Deny", Pale(), textColour(), !q.allowFocused),
		c.drawButton(AllowButton(), "Allow", Pale(), textColour(), q.allowFocused))
	return c, drawErr
}
