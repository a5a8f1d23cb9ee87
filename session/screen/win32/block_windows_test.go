package win32

import (
	"errors"
	"testing"

	"warren/internal/waittest"
	"warren/session"
	"warren/session/screen"
)

func TestABlockSwallowsOnlyThePersonsKeysUntilEscape(t *testing.T) {
	editor := startEditor(t)
	technician := newMachine().control(t, session.Rights{})
	person(t, "key a")
	editor.says(t, "a")

	shown, err := newMachine().Open(t.Context(), screen.Want{})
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

	person(t, "key x")
	technician.send(t, text("b"))
	editor.says(t, "ab")

	person(t, "key Escape")
	if err := waittest.Next(t, "the end of the block", outcome); !errors.Is(err, screen.ErrStopped) {
		t.Fatal(err)
	}
	person(t, "key c")
	editor.says(t, "abc")
}
