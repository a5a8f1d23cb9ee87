package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/terminal"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
)

const (
	// scriptPatience is how long a terminal reconnects where nobody could type ~.
	scriptPatience = 5 * time.Minute
	// patienceAtEnd is how long a command that was told to end, and a node that
	// was told to end its session, may take.
	patienceAtEnd = 2 * time.Second
	// lastWrite is how long what was printed before the end may still take.
	lastWrite = 200 * time.Millisecond
	// oneSignal is within which a signal that comes twice is one: timeout(1) sends
	// it to its command and to the group.
	oneSignal = 200 * time.Millisecond
)

// Why this end leaves a shell, apart from a signal.
var (
	errEscaped  = errors.New("ended from the keyboard")
	errDetached = errors.New("detached")
	errNoReader = errors.New("nobody reads the output")
)

// localTerminal is one shell at this end.
type localTerminal struct {
	app     *app
	open    *warrenv1.ShellOpen
	shell   *terminal.Shell
	leave   context.CancelCauseFunc
	raw     bool // this terminal's keys are the device's
	noInput bool
	opened  atomic.Bool
	midLine atomic.Bool // a notice has not ended its line
	// state is what the device has last announced, or nil.
	state atomic.Pointer[warrenv1.TerminalState]
	// paintedOver is what the owner was told over a program's screen, or nil. It is shown again afterwards.
	paintedOver atomic.Pointer[string]

	mu    sync.Mutex
	undo  func() // while it is raw
	over  bool   // restored for good
	guard func() // releases what restores it if this process cannot
}

// signalled is the end by a signal to this process.
type signalled struct{ os.Signal }

func (s signalled) Error() string { return "ended by a signal: " + s.String() }

// run copies until the device says how the command ended, or this end leaves.
// Whoever blocks in writing to this terminal, or to a pipe that nobody reads, is
// then left behind: the process ends.
func (t *localTerminal) run(ctx context.Context, node client.Opener) error {
	defer t.restore()
	connected, disconnect := context.WithCancel(ctx)
	defer disconnect()
	ctx, t.leave = context.WithCancelCause(ctx)
	defer t.leave(nil)
	cfg := terminal.Config{
		Node: node, Open: t.open, ReconnectTimeout: scriptPatience, Stdout: t.writer(t.app.out), Stderr: t.writer(t.app.err),
		Opened: func() error { return t.begin(connected) }, Interrupted: t.interrupted, Resumed: t.resumed, Recorded: t.recorded,
		State: t.announced,
	}
	if t.raw {
		cfg.ReconnectTimeout = terminal.KeepDetached
	}
	t.shell = terminal.New(cfg)
	running, ran := context.WithCancelCause(context.WithoutCancel(ctx))
	go func() {
		code, err := t.shell.Run(connected)
		if err == nil {
			err = exitCode(code)
		}
		ran(err)
	}()
	select {
	case <-running.Done():
	case <-ctx.Done():
	}
	why := context.Cause(ctx)
	if why == nil {
		return t.finished(context.Cause(running))
	}
	if errors.As(why, new(signalled)) && t.state.Load().GetOfferedTo() != "" {
		why = errDetached // whoever closes the window after an offer leaves the terminal to the colleague
	}
	patience, cancel := context.WithTimeout(running, patienceAtEnd)
	defer cancel()
	if !errors.Is(why, errDetached) && !t.open.GetWatch() && t.shell.HangUp(patience) {
		<-patience.Done()
	}
	disconnect()
	select {
	case <-running.Done():
	case <-time.After(lastWrite):
	}
	return t.left(why, context.Cause(running))
}

func (t *localTerminal) writer(w io.Writer) func([]byte) {
	return func(data []byte) {
		if _, err := w.Write(data); err != nil {
			t.leave(errNoReader)
		}
		if t.paintedOver.Load() != nil && !t.shell.Modes().Painted() {
			t.repeatNotice()
		}
	}
}

// finished is the command's result where the shell has ended by itself. It tells a
// session that never was from one that was lost.
func (t *localTerminal) finished(err error) error {
	if t.open.GetWatch() && t.opened.Load() {
		return t.watchedToEnd(err)
	}
	if errors.Is(err, exitCode(0)) {
		return nil
	}
	if errors.As(err, new(exitCode)) || !t.opened.Load() {
		return err
	}
	t.tidy()
	if fault.Of(err).Reason == client.NoLogin {
		return err
	}
	f := fault.New(fault.Unavailable, "the session was lost: %w", err).Try("again")
	switch code := fault.Of(err).Said.Code; {
	case code == fault.TerminalHanded:
		f = fault.Of(err).Try("%s sessions watch %s, to look on", t.app.self(), short(t.shell.ID()))
	case fault.Of(err).Reason == client.MustRecord && t.shell.ID() != "":
		f = fault.Of(err).Try("%s; the terminal is kept for %s", fault.Of(err).Hint, t.resumeCommand())
	case code == fault.TerminalGone || code == fault.TerminalTaken || fault.Of(err).Reason == client.MustRecord:
		f = fault.Of(err)
	case code == fault.DeviceRevoked:
		f = f.Try("%s", fault.Of(err).Hint)
	case code == fault.SessionRevoked:
		f = f.Try("warren policy history: the policy no longer grants this session")
	case !client.Interrupted(err) || !t.open.GetTerminal():
	case t.shell.ID() != "":
		f = f.Try("%s", t.resumeCommand())
	default:
		f = fault.New(fault.Unavailable, "the session was lost: %w; it cannot be resumed, because the device could not hold it", err).Try("again")
	}
	t.app.say("%s", fault.Format(f))
	return lost
}

// left is the command's result where this end has left; result is the shell's, if any.
func (t *localTerminal) left(why, result error) error {
	if errors.Is(why, errNoReader) {
		return exitCode(141) // as a command that SIGPIPE ended
	}
	t.tidy()
	switch {
	case t.open.GetWatch():
		t.app.say("You have stopped watching.")
		return nil
	case errors.Is(why, errDetached):
		if t.shell.HasUnsentInput() {
			t.app.say("What you typed while disconnected was not sent.")
		}
		t.app.say("Detached. To resume within %.0f hours: %s", terminal.KeepDetached.Hours(), t.resumeCommand())
		return nil
	case t.shell.ID() == "" || terminal.IsGone(result) || errors.As(result, new(exitCode)):
		t.app.say("Session ended.")
	default:
		t.app.say("Session ended. The terminal may still be open on the device: %s", t.resumeCommand())
	}
	var by signalled
	if errors.As(why, &by) {
		return exitCode(128 + signalNumber(by.Signal))
	}
	return lost // as ssh has it: the command's own code is not known
}

func (t *localTerminal) resumeCommand() string {
	command := resumeCommand(t.app.self(), t.open.GetDevice(), t.shell.ID())
	if via := t.open.GetVia(); via != "" {
		command += " --via " + shellword.Quote(via)
	}
	return command
}

func resumeCommand(program, device, id string) string {
	return fmt.Sprintf("%s shell %s --resume %s", program, shellword.Quote(device), short(id))
}

// tidy undoes what a program that did not finish has done to this terminal.
func (t *localTerminal) tidy() {
	t.restore()
	if t.onScreen() {
		fmt.Fprintf(t.app.err, "%s\x1b[m\n", t.shell.Modes().Reset())
	} else if t.midLine.Load() {
		fmt.Fprintln(t.app.err)
	}
	t.repeatNotice()
}

// onScreen reports whether the program's output and our notices share a terminal.
func (t *localTerminal) onScreen() bool {
	return t.open.GetTerminal() && columns(t.app.out) > 0 && columns(t.app.err) > 0
}

func (t *localTerminal) recorded() {
	if t.midLine.Load() { // after "reconnecting...", which resumed ends
		fmt.Fprint(t.app.err, " "+client.RecordedNotice)
		return
	}
	fmt.Fprintln(t.app.err, client.RecordedNotice)
}

func (t *localTerminal) interrupted() {
	notice := "warren: connection lost, reconnecting..."
	if t.raw && !t.open.GetWatch() {
		notice = "warren: connection lost, reconnecting (Enter ~. quits)..."
	}
	if t.onScreen() {
		if t.shell.Modes().FullScreen() {
			t.onLastLine(notice)
			return
		}
		notice = "\r\n" + notice
	}
	t.midLine.Store(true)
	fmt.Fprint(t.app.err, notice)
}

// onLastLine shows a notice over a program's screen, until the program paints there again.
func (t *localTerminal) onLastLine(notice string) {
	fmt.Fprintf(t.app.err, "\x1b7\x1b[9999;1H\x1b[0;7m\x1b[2K%.*s\x1b8", columns(t.app.err)-1, notice)
}

func (t *localTerminal) resumed(dropped uint64) {
	if t.open.GetWatch() && t.onScreen() { // the latest output follows again
		t.midLine.Store(false)
		t.state.Store(nil)
		fmt.Fprintf(t.app.err, "%s\x1b[m\x1b[H\x1b[2J", t.shell.Modes().Reset())
	}
	if !t.midLine.Swap(false) {
		return
	}
	notice := " reconnected."
	if dropped > 0 {
		notice = fmt.Sprintf(" reconnected; %d bytes of output were dropped.", dropped)
	}
	if t.raw {
		notice += "\r"
	}
	fmt.Fprintln(t.app.err, notice)
}

// begin feeds the device from this end, once it has opened the session. Signals
// are heard before the terminal is raw: none ends this process as it is then.
func (t *localTerminal) begin(ctx context.Context) error {
	t.opened.Store(true)
	heard := make(chan os.Signal, 4)
	notifyEnds(heard)
	go t.signals(ctx, heard)
	if t.raw {
		if err := t.takeOver(); err != nil {
			return fault.New(fault.Internal, "cannot set up the terminal: %w", err)
		}
		go t.resizes(ctx)
	}
	if t.open.GetWatch() {
		go t.awaitQuit()
	} else {
		go t.stdin()
	}
	return nil
}

// takeOver makes this terminal raw, until restore.
func (t *localTerminal) takeOver() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over {
		return nil
	}
	before := settings(int(t.app.in.Fd()))
	undo, err := makeRaw(t.app.in)
	if err != nil {
		return err
	}
	t.undo, t.guard = undo, guard(t.app.in, before)
	return nil
}

func (t *localTerminal) restore() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.over = true
	if t.undo != nil {
		t.guard()
		t.undo()
		t.undo = nil
	}
}

// stdin sends what is typed or piped. It ends with the process at the latest:
// a blocked read cannot be called back.
func (t *localTerminal) stdin() {
	buf := make([]byte, 32<<10)
	esc := escape{atLineStart: true, mayDetach: t.shell.ID() != ""}
	var in io.Reader = t.app.in
	if t.raw {
		in = keys(t.app.in)
	}
	for !t.noInput {
		n, err := in.Read(buf)
		data := buf[:n]
		end := false
		if t.raw {
			data, end = esc.filter(data)
		}
		if t.shell.Write(data) != nil {
			return
		}
		if esc.detach {
			t.leave(errDetached)
			return
		}
		if end {
			t.leave(errEscaped)
			return
		}
		if err != nil {
			break
		}
	}
	if t.open.GetResume() == nil { // the end of input would log a resumed shell out
		t.shell.CloseStdin()
	}
}

// signals ends the session at a signal to this process. A command without a
// terminal is told first, and may end by itself.
func (t *localTerminal) signals(ctx context.Context, heard chan os.Signal) {
	defer signal.Stop(heard)
	var first time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-heard:
			name := signalName(s)
			if name == "" {
				continue // SIGPIPE: the write that failed says so
			}
			if !first.IsZero() && time.Since(first) < oneSignal {
				continue
			}
			if t.raw || t.open.GetWatch() || !first.IsZero() {
				t.leave(signalled{s})
				return
			}
			first = time.Now()
			time.AfterFunc(patienceAtEnd, func() { t.leave(signalled{s}) })
			go t.shell.Signal(ctx, name) // blocks where the node does
		}
	}
}

func (t *localTerminal) resizes(ctx context.Context) {
	ch := make(chan os.Signal, 1)
	t.app.notifyResize(ctx, ch)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ch:
			if w := t.app.window(); w != nil {
				t.shell.Resize(ctx, w)
			}
		}
	}
}

// window is the size of this terminal; nil where there is none.
func (a *app) window() *warrenv1.WindowSize {
	if !a.interactive() {
		return nil
	}
	w, h, err := a.size()
	if err != nil || w <= 0 || h <= 0 {
		return nil
	}
	return &warrenv1.WindowSize{Columns: uint32(w), Rows: uint32(h)}
}
