package main

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/terminal"
	"warren/node/fault"
)

const (
	controlC = 0x03
	// maxRepeated bounds the notices that are kept to be shown again, in bytes.
	maxRepeated = 4 << 10
)

// announced tells the person who has come to the terminal or left it, and what is offered.
func (t *localTerminal) announced(now *warrenv1.TerminalState) {
	if now.GetOwner() == "" { // only the size, before a watcher's first output
		return
	}
	before := t.state.Swap(now)
	var sentences []string
	if t.open.GetWatch() {
		sentences = t.watchersNews(before, now)
	} else {
		sentences = ownersNews(before, now)
	}
	switch {
	case now.GetOfferedTo() == before.GetOfferedTo():
	case now.GetOfferedTo() != "":
		sentences = append(sentences, fmt.Sprintf("%s has offered this terminal to %s, who takes it with: %s",
			now.GetOfferedBy(), now.GetOfferedTo(), resumeCommand("warren", t.open.GetDevice(), t.shell.ID())))
	case now.GetOwner() == before.GetOwner():
		sentences = append(sentences, fmt.Sprintf("The offer to %s was withdrawn.", before.GetOfferedTo()))
	}
	if len(sentences) > 0 {
		t.notify("warren: " + printable(strings.Join(sentences, " ")))
	}
}

// ownersNews says how the watchers have changed.
func ownersNews(before, now *warrenv1.TerminalState) (sentences []string) {
	for _, name := range now.GetWatched() {
		sentences = append(sentences, name+" has watched this terminal meanwhile.")
	}
	for _, name := range now.GetWatchers() {
		if !slices.Contains(before.GetWatchers(), name) {
			sentences = append(sentences, name+" is watching this terminal.")
		}
	}
	for _, name := range before.GetWatchers() {
		if !slices.Contains(now.GetWatchers(), name) && !slices.Contains(now.GetWatched(), name) {
			sentences = append(sentences, name+" has stopped watching.")
		}
	}
	return sentences
}

// watchersNews says whose terminal it is, and whether it fits this window.
func (t *localTerminal) watchersNews(before, now *warrenv1.TerminalState) (sentences []string) {
	switch {
	case before == nil && t.raw:
		sentences = append(sentences, fmt.Sprintf("You are watching the terminal of %s, who is told so. Press q to stop.", now.GetOwner()))
	case before == nil:
		sentences = append(sentences, fmt.Sprintf("You are watching the terminal of %s, who is told so.", now.GetOwner()))
	case now.GetOwner() != before.GetOwner():
		sentences = append(sentences, fmt.Sprintf("The terminal now belongs to %s.", now.GetOwner()))
	}
	window := t.app.window()
	tooSmall := func(s *warrenv1.TerminalState) bool {
		return window != nil && (window.GetColumns() < s.GetColumns() || window.GetRows() < s.GetRows())
	}
	if tooSmall(now) && !tooSmall(before) {
		sentences = append(sentences, fmt.Sprintf("It has %d columns and %d rows, so enlarge your window.", now.GetColumns(), now.GetRows()))
	}
	return sentences
}

// notify shows a line of warren's own, without displacing a program that paints the screen.
func (t *localTerminal) notify(notice string) {
	switch {
	case !t.onScreen():
		fmt.Fprintln(t.app.err, notice)
	case t.shell.Modes().Painted():
		t.onLastLine(notice)
		fmt.Fprint(t.app.err, "\a") // the program may paint over it at once
		if !t.open.GetWatch() {
			t.keepNotice(notice)
		}
	default:
		fmt.Fprintf(t.app.err, "\r\n%s\r\n", notice)
	}
}

// keepNotice adds a notice to those that are shown again.
func (t *localTerminal) keepNotice(notice string) {
	if earlier := t.paintedOver.Load(); earlier != nil && len(*earlier) < maxRepeated {
		notice = *earlier + "\r\n" + notice
	}
	t.paintedOver.Store(&notice)
}

func (t *localTerminal) repeatNotice() {
	if notice := t.paintedOver.Swap(nil); notice != nil {
		fmt.Fprintf(t.app.err, "\r\n%s\r\n", *notice)
	}
}

// awaitQuit drops what a watcher types, and leaves at q or Ctrl-C. It ends with the process at
// the latest.
func (t *localTerminal) awaitQuit() {
	if !t.raw {
		return
	}
	in := keys(t.app.in)
	buf := make([]byte, 1024)
	for {
		n, err := in.Read(buf)
		// This terminal's answers to the program's queries may contain a q.
		if err != nil || string(buf[:n]) == "q" || bytes.IndexByte(buf[:n], controlC) >= 0 {
			t.leave(errEscaped)
			return
		}
	}
}

// watchedToEnd is the command's result where the device has ended the watching.
func (t *localTerminal) watchedToEnd(err error) error {
	t.tidy()
	var code exitCode
	switch {
	case errors.As(err, &code):
		t.app.say("The terminal's program has ended with exit code %d.", int(code))
	case terminal.IsGone(err):
		t.app.say("The terminal was ended.")
	default:
		t.app.say("%s", fault.Format(err))
		return lost
	}
	return nil
}
