//go:build linux || darwin

package main

import (
	"bytes"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/creack/pty"

	"warren/internal/testing/needtest"
)

// shownQR is what a terminal of that width gets for the QR code of text.
func shownQR(t *testing.T, columns uint16, text string) string {
	t.Helper()
	screen, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer screen.Close()
	if err := pty.Setsize(tty, &pty.Winsize{Cols: columns, Rows: 24}); err != nil {
		t.Fatal(err)
	}
	printed := make(chan error, 1)
	go func() { printed <- printQR(tty, text); tty.Close() }()
	shown, _ := io.ReadAll(screen) // Linux ends it with an error
	if err := <-printed; err != nil {
		t.Fatal(err)
	}
	return string(shown)
}

func TestQRCodeOnATerminalScans(t *testing.T) {
	t.Parallel()
	needtest.Programs(t, "zbarimg")
	const module = 4 // pixels
	text := "[Interface]\n" + strings.Repeat("AllowedIPs = 198.18.0.0/15\n", 14)
	picture := image.NewGray(image.Rect(0, 0, 80*module, 80*module))
	for y, line := range strings.Split(shownQR(t, 80, text), "\r\n") {
		for x, cell := range []rune(strings.TrimSuffix(strings.TrimPrefix(line, "\x1b[30;47m"), "\x1b[0m")) {
			for half, light := range []string{" ▄", " ▀"} {
				if strings.ContainsRune(light, cell) {
					at := image.Pt(x, 2*y+half).Mul(module)
					draw.Draw(picture, image.Rect(0, 0, module, module).Add(at), image.NewUniform(color.White), image.Point{}, draw.Src)
				}
			}
		}
	}
	var file bytes.Buffer
	path := filepath.Join(t.TempDir(), "terminal.png")
	if err := png.Encode(&file, picture); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := exec.Command("zbarimg", "--raw", "--quiet", "--nodbus", "--oneshot", path).Output(); string(got) != text {
		t.Errorf("zbarimg read %q, %v", got, err)
	}
}

func TestQRCodeSaysWhenTheTerminalIsTooNarrow(t *testing.T) {
	t.Parallel()
	for columns, want := range map[uint16]bool{24: true, 25: false} {
		if got := shownQR(t, columns, "text"); strings.Contains(got, "needs 25 columns") != want {
			t.Errorf("in %d columns:\n%s", columns, got)
		}
	}
}
