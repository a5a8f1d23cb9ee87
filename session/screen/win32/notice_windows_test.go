package win32

import (
	"errors"
	"fmt"
	"image"
	"image/color"
	"slices"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/notice"
	"warren/session/screen/win32/vkey"
	"warren/session/screen/words"
)

func click(at image.Point) string { return fmt.Sprintf("mousemove %d %d click 1", at.X, at.Y) }

// answer has the person do something until the question is gone: it takes no answer at first.
func answer(t *testing.T, does func(question image.Rectangle) string) {
	t.Helper()
	_, at := shown(t, consentDialogClass)
	var last time.Time
	waittest.Until(t, "an answer", func() bool {
		if time.Since(last) > notice.Armed+100*time.Millisecond {
			last = time.Now()
			person(t, does(at))
		}
		return findWindowByClass(consentDialogClass) == 0
	})
}

func allow(question image.Rectangle) string {
	return click(question.Min.Add(middle(notice.AllowButton())))
}

func TestPersonAgreesAndStops(t *testing.T) {
	m := newMachine()
	v := m.open(t, screen.Control, session.Rights{Consent: true})
	v.until(t, "a question", func() bool { return findWindowByClass(consentDialogClass) != 0 })
	v.until(t, "nothing shown before the answer", func() bool { return v.ready == nil })
	answer(t, allow)
	_, at := shown(t, bannerClass)
	cover := startProgram(t, "STATIC", 0, at.Inset(-20))
	cover.do(func() { callProc(setWindowPos, cover.handle, ^uintptr(0), 0, 0, 0, 0, 3) }) // topmost, where it is
	v.sees(t, startProgram(t, "STATIC", 0, image.Rect(300, 300, 310, 310)), image.Pt(300, 300), 1)
	v.until(t, "the banner above all", func() bool { return v.picture.NRGBAAt(at.Min.X, at.Min.Y) == color.NRGBA(notice.Alarm()) })
	person(t, click(image.Pt(at.Max.X-40, middle(at).Y)))
	v.ends(t, words.Stopped)
	if findWindowByClass(bannerClass) != 0 {
		t.Error("the banner stays")
	}
	m.open(t, screen.Control, session.Rights{}).ends(t, words.JustSaidNo)
}

// TestOnlyThePersonAnswers: neither another technician's helper nor a program's messages say yes.
func TestOnlyThePersonAnswers(t *testing.T) {
	other := newMachine().control(t, session.Rights{}) // of another node, which does not know of the question
	v := newMachine().open(t, screen.View, session.Rights{Consent: true})
	window, at := shown(t, consentDialogClass)
	other.until(t, "the question", func() bool { return other.picture.NRGBAAt(at.Min.X+9, at.Min.Y+3) == color.NRGBA(notice.Accent()) })
	time.Sleep(notice.Armed + refreshInterval)
	other.until(t, "a picture", func() bool { keep(t, "windows-question", other.picture); return true })
	button := middle(notice.AllowButton())
	other.send(t, pointer(at.Min.Add(button), 1), pointer(at.Min.Add(button), 0), special("tab"), special("enter"), special("no such key"))
	other.until(t, "all that is injected", func() bool { return slices.Contains(other.notes, words.NoSpecial) })
	h := &injector{} // what was under way when the question opened
	h.queuePointer(at.Min.Add(button), 1)
	h.setButtons(0)
	h.queueStrokes([]vkey.Stroke{{Key: vkey.Of(0x09), Down: true}, {Key: vkey.Of(0x09)}, {Key: vkey.Of(0x0d), Down: true}, {Key: vkey.Of(0x0d)}})
	h.flush()
	for _, m := range [][3]int{{wmLButtonDown, 1, button.Y<<16 | button.X}, {wmLButtonUp, 0, button.Y<<16 | button.X}, {wmKeyDown, 0x09, 0}, {wmKeyDown, 0x0d, 0}} {
		callProc(postMessage, window, uintptr(m[0]), uintptr(m[1]), uintptr(m[2]))
	}
	if findWindowByClass(consentDialogClass) != 0 {
		answer(t, func(question image.Rectangle) string { return click(question.Min.Add(middle(notice.DenyButton()))) })
	}
	v.ends(t, words.SaidNo)
}

// TestNoTechnicianReachesAnAccessibilityTool, whose input passes for the person's: the
// pointer does not rest on Allow, and no node's technician moves it or clicks.
func TestNoTechnicianReachesAnAccessibilityTool(t *testing.T) {
	const (
		pushLike = 0x1000
		checkBox = 0x3
		getCheck = 0xf0
	)
	key := startProgram(t, "BUTTON", pushLike|checkBox, image.Rect(100, 100, 160, 160)) // of an on-screen keyboard
	other := newMachine().control(t, session.Rights{})
	all := listMonitors()
	work := all[slices.IndexFunc(all, func(m monitor) bool { return m.primary })].workArea
	allowAt := new(dialog).initialPosition(work, notice.QuestionSize()).Add(middle(notice.AllowButton()))
	other.send(t, pointer(allowAt.Sub(virtualScreen().Min), 0))
	waittest.Until(t, "the pointer where Allow will be", func() bool { return pointerPosition() == allowAt })

	v := newMachine().open(t, screen.View, session.Rights{Consent: true})
	_, at := shown(t, consentDialogClass)
	rests := pointerPosition()
	if rests.In(notice.AllowButton().Add(at.Min)) {
		t.Error("the pointer rests on Allow")
	}
	press := []*warrenv1.ScreenInput{pointer(middle(key.bounds), 0), pointer(middle(key.bounds), 1), pointer(middle(key.bounds), 0)}
	other.send(t, append(press, special("no such key"))...)
	other.until(t, "all that is injected", func() bool { return slices.Contains(other.notes, words.NoSpecial) })
	if now := pointerPosition(); now != rests || callProc(sendMessage, key.handle, getCheck, 0, 0) != 0 {
		t.Errorf("the technician has reached the key: the pointer went from %v to %v", rests, now)
	}
	answer(t, allow)
	v.until(t, "a picture", func() bool { return v.picture != nil })
	other.send(t, press...)
	waittest.Until(t, "the technician's click after the answer", func() bool { return callProc(sendMessage, key.handle, getCheck, 0, 0) != 0 })
}

func TestNoAnswerIsANo(t *testing.T) {
	if err := askConsent(t.Context(), screen.Watching{}, time.Millisecond); !errors.Is(err, screen.ErrNoAnswer) {
		t.Error(err)
	}
}

func TestNobodyIsAskedAtALockedScreen(t *testing.T) {
	locked := func(own winSession) []winSession { own.locked = true; return []winSession{own} }
	m := newMachine()
	m.fake(func(own winSession) []winSession { own.user = ""; return []winSession{own} })
	m.open(t, screen.View, session.Rights{Consent: true}).ends(t, words.NobodyToAsk)
	m.fake(locked)
	m.open(t, screen.View, session.Rights{Consent: true}).ends(t, words.NobodyToAsk)

	m.fake(nil)
	v := m.open(t, screen.View, session.Rights{Consent: true})
	shown(t, consentDialogClass)
	m.fake(locked)
	answer(t, allow)
	v.ends(t, words.NobodyToAsk)
}

// TestAnotherPersonEndsTheDisplay, so that no consent passes to them.
func TestAnotherPersonEndsTheDisplay(t *testing.T) {
	next := winSession{id: 77, user: `BÜRO\Jörg Müller`, console: true}
	t.Run("in the same session", func(t *testing.T) {
		m := newMachine()
		v := m.control(t, session.Rights{})
		m.fake(func(own winSession) []winSession { own.user = next.user; return []winSession{own} })
		v.ends(t, words.DisplayEnded)
	})
	t.Run("while the first is asked", func(t *testing.T) {
		m := newMachine()
		v := m.open(t, screen.View, session.Rights{Consent: true})
		shown(t, consentDialogClass)
		m.fake(func(own winSession) []winSession { own.user = next.user; return []winSession{own} })
		if err := waittest.Next(t, "the session's end", v.done); err == nil || findWindowByClass(consentDialogClass) != 0 {
			t.Errorf("the question is left to the next person: %v", err)
		}
		v.until(t, "nothing shown", func() bool { return v.ready == nil })
	})
	t.Run("in another", func(t *testing.T) {
		m := newMachine()
		v := m.control(t, session.Rights{})
		offered := func() bool { return len(v.offered) > 0 && v.offered[0].GetOwner() == next.user }
		m.fake(func(own winSession) []winSession { return []winSession{next, own} })
		v.until(t, "the second person's display", offered)
		m.fake(func(winSession) []winSession { return []winSession{next} })
		v.ends(t, words.DisplayEnded)
		if findWindowByClass(bannerClass) != 0 {
			t.Error("the banner stays")
		}
	})
}

func TestChoiceOfSession(t *testing.T) {
	login := winSession{id: 3, console: true}
	console := winSession{id: 1, user: "anna", console: true}
	remote := winSession{id: 2, user: "ben"}
	for _, c := range []struct {
		all  []winSession
		name string
		want winSession
		said words.Code
	}{
		{[]winSession{remote, console}, "", console, ""},
		{[]winSession{login, remote}, "", remote, ""},
		{[]winSession{login}, "", login, ""},
		{[]winSession{console, remote}, "session-2", remote, ""},
		{[]winSession{console}, "session-2", winSession{}, words.OtherDisplays},
		{nil, "", winSession{}, words.NoSession},
	} {
		got, err := chooseSession(c.all, c.name)
		u := &screen.Unavailable{}
		errors.As(err, &u)
		if got != c.want || u.Said.Code != c.said {
			t.Errorf("%q of %v: %v, %v", c.name, c.all, got, err)
		}
	}
}
