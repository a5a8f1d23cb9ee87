package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// pasteInto returns a terminal into which a text is being pasted.
func pasteInto(t *testing.T, text string) *os.File {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { keyboard.Close() })
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { terminal.Close() })
	go func() { _, _ = keyboard.WriteString(strings.ReplaceAll(text, "\n", "\r")) }() // ends with the keyboard
	return terminal
}

func TestAPastedSecretKeepsAllItsLines(t *testing.T) {
	for _, c := range []struct{ pasted, want string }{
		{"horse\n", "horse"},
		{"BEGIN\n  AAAA\n\nEND\n", "BEGIN\n  AAAA\n\nEND\n"},
		{"BEGIN\nEND", "BEGIN\nEND"},
		{strings.Repeat("AAAABBBB\n", 1000), strings.Repeat("AAAABBBB\n", 1000)},
		{strings.Repeat("A", 5000) + "\n", ""},
	} {
		got, err := (&app{streams: streams{in: pasteInto(t, c.pasted)}}).unseenText()
		if string(got) != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%.40q is read as %.40q of %d bytes: %v", c.pasted, got, len(got), err)
		}
	}
}
