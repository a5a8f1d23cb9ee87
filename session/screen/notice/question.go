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
	// askWidth and askHeight are a question's, in units.
	askWidth, askHeight = 520, 286
	// Armed is how long a question is shown before it takes an answer: who types
	// or clicks just then means something else.
	Armed = 800 * time.Millisecond
)

// Question asks whether somebody may look. The focus begins on Deny.
type Question struct {
	Watching screen.Watching

	allow   bool   // has the focus
	pressed Effect // of the button that the pointer holds down
}

// QuestionSize is a question's, in units.
func QuestionSize() image.Point { return image.Pt(askWidth, askHeight) }

// AllowButton is where a question is answered with yes, in units.
func AllowButton() image.Rectangle {
	return image.Rect(askWidth-128, askHeight-58, askWidth-24, askHeight-22)
}

// DenyButton is where it is answered with no.
func DenyButton() image.Rectangle {
	return image.Rect(askWidth-128-16-104, askHeight-58, askWidth-128-16, askHeight-22)
}

// Effect is what a key or a click does to a question.
type Effect int

// After Refocused the question is to be drawn anew.
const (
	Nothing Effect = iota
	Refocused
	Allowed
	Denied
)

// Err is an answer as screen.Person gives it.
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

// Key takes a key that went down.
func (q *Question) Key(k Key) Effect {
	switch {
	case k == KeyChoose && q.allow:
		return Allowed
	case k == KeyChoose, k == KeyCancel:
		return Denied
	case k == KeyNext, q.allow: // else somebody is typing, and not to us
		q.allow = !q.allow
		return Refocused
	}
	return Nothing
}

// Press takes a button of the pointer that went down at a place, in units.
func (q *Question) Press(at image.Point, primary bool) {
	q.pressed = Nothing
	if primary { // no wheel says yes
		q.pressed = under(at)
	}
}

// Release takes the primary button's coming up. It answers where it went down too.
func (q *Question) Release(at image.Point) Effect {
	pressed := q.pressed
	q.pressed = Nothing
	if under(at) != pressed {
		return Nothing
	}
	return pressed
}

func under(at image.Point) Effect {
	switch {
	case at.In(AllowButton()):
		return Allowed
	case at.In(DenyButton()):
		return Denied
	}
	return Nothing
}

// Draw paints the question with so many seconds left to answer.
func (q *Question) Draw(scale, seconds int) (*Canvas, error) {
	c, err := NewCanvas(askWidth, askHeight, scale)
	if err != nil {
		return nil, err
	}
	w := q.Watching
	c.Fill(image.Rect(0, 0, askWidth, askHeight), Paper())
	c.Fill(image.Rect(0, 0, askWidth, 6), Accent())
	c.frame(image.Rect(0, 0, askWidth, askHeight), 1, line())
	title := "May this screen be looked at?"
	does := "They see all of the screen, and cannot touch anything."
	if w.Control {
		title = "May this computer be controlled?"
		does = "They see all of the screen and use keyboard and pointer."
	}
	if w.Recorded {
		title = strings.TrimSuffix(title, "?") + " and recorded?"
	}
	var failed error
	put := func(y int, s Style, words string) {
		if _, err := c.Text(24, y, s, words); err != nil {
			failed = errors.Join(failed, err)
		}
	}
	fit := func(y int, s Style, words string, most int) {
		lines, err := c.wrap(s, words, askWidth-48, most)
		failed = errors.Join(failed, err)
		for i, l := range lines {
			put(y+19*i, s, l)
		}
	}
	put(42, Style{19, true, ink()}, title)
	fit(76, Style{15, true, ink()}, fmt.Sprintf("%s, of the mesh %s, asks.", w.Technician, w.Mesh), 1)
	fit(99, Style{14, false, ink()}, does, 1)
	reason := "They gave no reason."
	if w.Reason != "" {
		reason = "Reason: " + w.Reason
	}
	fit(130, Style{14, false, ink()}, reason, 3)
	put(askHeight-34, Style{13, false, faint()}, fmt.Sprintf("No answer is a no, in %d s.", seconds))
	failed = errors.Join(failed,
		c.button(DenyButton(), "Deny", Pale(), ink(), !q.allow),
		c.button(AllowButton(), "Allow", Pale(), ink(), q.allow))
	return c, failed
}
