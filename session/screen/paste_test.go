package screen_test

import (
	"image"
	"slices"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session/screen"
	"warren/session/screen/words"
)

func TestACopyDuringAPromptIsRefusedAndNotPastedLater(t *testing.T) {
	p := newPeopled()
	kind := kindOf(p, screen.Control)
	first := look(t, kind, ask(t, screen.Control, &warrenv1.ScreenRequest{}))
	first.sees(t, p.Backend, image.Rect(0, 0, 300, 200))
	send := func(in *warrenv1.ScreenInput) {
		if err := first.Input(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}

	second := look(t, kind, asking(t, true, &noted{}))
	waittest.Until(t, "the question", func() bool { asked, _, _ := p.seen(); return len(asked) == 1 })
	send(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Clipboard{Clipboard: &warrenv1.ScreenClipboard{}}})
	first.awaitsNotes(t, words.NotCopied, 1)
	p.answer <- nil
	second.sees(t, p.Backend, image.Rect(0, 0, 300, 200))

	send(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Key{Key: &warrenv1.ScreenKey{Code: "KeyV", Down: true, Pastes: true}}})
	send(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Text{Text: "end"}})
	waittest.Until(t, "the text", func() bool {
		return slices.ContainsFunc(p.Inputs(), func(in *warrenv1.ScreenInput) bool { return in.GetText() == "end" })
	})
	if slices.ContainsFunc(p.Inputs(), func(in *warrenv1.ScreenInput) bool { return in.GetKey().GetPastes() }) {
		t.Error("the key has pasted the device's older content")
	}
}
