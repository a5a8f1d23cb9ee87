//go:build linux

package main

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/creack/pty"
)

const (
	// promptLoop is a minimal shell. Each prompt is another character, from firstPrompt on, because
	// mosh sends only what differs on the screen.
	promptLoop = `export LC_ALL=C.UTF-8; trap : INT
for ((n = 0x4e00; ; n++)); do printf -v code %x $n; printf "\n\u$code"; read -r line || exit; eval "$line"; done`
	firstPrompt = '\u4e00'
	// markedKeys occur in no control sequence.
	markedKeys = "_+*%&"
)

// terminalWindow is a client on a pseudo-terminal, whose other end runs promptLoop.
type terminalWindow struct {
	t      *runner
	cmd    *exec.Cmd
	file   *os.File
	prompt rune // the next to appear
	typed  int

	arrived chan struct{} // is signalled by output, and closed at its end
	mu      sync.Mutex
	unread  []byte
}

// openWindow starts a client and waits for the first prompt.
func (t *runner) openWindow(cmd *exec.Cmd) *terminalWindow {
	cmd.Env = append(cmd.Environ(), "TERM=xterm", "LC_ALL=C.UTF-8")
	cmd.SysProcAttr = nil
	file, err := pty.StartWithSize(cmd, &pty.Winsize{Cols: 120, Rows: 40})
	t.check(err)

	w := &terminalWindow{t: t, cmd: cmd, file: file, prompt: firstPrompt, arrived: make(chan struct{}, 1)}
	go func() { // ends with the client
		defer close(w.arrived)
		_, _ = io.Copy(w, file)
	}()
	w.awaitPrompt()
	return w
}

// Write receives the client's output.
func (w *terminalWindow) Write(output []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unread = append(w.unread, output...)
	select {
	case w.arrived <- struct{}{}:
	default:
	}
	return len(output), nil
}

// awaitText reads until text has appeared, and returns how many bytes it has read.
func (w *terminalWindow) awaitText(text string) int {
	total := 0
	var seen []byte
	for range w.arrived {
		w.mu.Lock()
		total += len(w.unread)
		seen = append(seen[max(len(seen)-200, 0):], w.unread...)
		w.unread = w.unread[:0]
		w.mu.Unlock()

		if bytes.Contains(seen, []byte(text)) {
			return total
		}
	}
	w.t.fail("%s ended before %q, with %.300q", w.cmd, text, seen)
	return 0
}

func (w *terminalWindow) awaitPrompt() int {
	w.prompt++
	return w.awaitText(string(w.prompt - 1))
}

func (w *terminalWindow) typeText(text string) {
	_, err := io.WriteString(w.file, text)
	w.t.check(err)
}

// timeToPrompt types text. It returns the milliseconds to the next prompt, and the bytes shown.
func (w *terminalWindow) timeToPrompt(text string) (float64, int) {
	began := time.Now()
	w.typeText(text)
	shown := w.awaitPrompt()
	return milliseconds(time.Since(began)), shown
}

// timeKey returns the milliseconds until a key is echoed.
func (w *terminalWindow) timeKey() float64 {
	key := string(markedKeys[w.typed%len(markedKeys)])
	w.typed++

	began := time.Now()
	w.typeText(key)
	w.awaitText(key)
	return milliseconds(time.Since(began))
}

func (w *terminalWindow) close() {
	const eraseLine = "\x15"
	w.typeText(eraseLine + "exit 0\r")
	w.t.check(w.cmd.Wait())
	w.t.check(w.file.Close())
}
