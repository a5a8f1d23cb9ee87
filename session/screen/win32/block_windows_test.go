package win32

import (
	"errors"
	"testing"

	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
)

func TestABlockSwallowsOnlyThePersonsKeysUntilEscape(t *testing.T) {
	editor := startEditor(t)
	m := newMachine()
	technician := m.control(t, session.Rights{})
	person(t, click(middle(editor.bounds))+" key a") // without a window manager, keys go where the pointer is
	editor.says(t, "a")

	shown, err := m.Open(t.Context(), screen.Want{})
	if err != nil {
		t.Fatal(err)
	}
	defer shown.Close()
	outcome := make(chan error, 2)
	go func() {
		outcome <- shown.(screen.Blocker).Block(t.Context(), screen.Watching{Technician: "anna"}, func() { outcome <- nil })
	}()
	if err := waittest.Next(t, "the block", outcome); err != nil {
		t.Fatal(err)
	}

	technician.send(t, text("b"))
	editor.says(t, "ab")

	person(t, "key x Escape")
	if err := waittest.Next(t, "the end of the block", outcome); !errors.Is(err, screen.ErrStopped) {
		t.Fatal(err)
	}
	person(t, "key c")
	editor.says(t, "abc")
}
