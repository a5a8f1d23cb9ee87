package terminal

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/session/shell"
	"warren/session/vt"
)

// minReconnectInterval prevents a busy loop against a device that drops every session.
const minReconnectInterval = 200 * time.Millisecond

// Config holds a Shell's request and callbacks. Run calls the callbacks one at a time. All except
// Recorded and State are required.
type Config struct {
	Node client.Opener
	Open *warrenv1.ShellOpen
	// ReconnectTimeout is how long the Shell tries to reconnect. Zero means for ever.
	ReconnectTimeout time.Duration
	// Stdout and Stderr may block, which makes the remote program wait.
	Stdout, Stderr func([]byte)
	// Recorded is called before the first output that the device records. It is called again only
	// if a session without recording came in between.
	Recorded func()
	// State is used as shell.Output.State.
	State func(*warrenv1.TerminalState)
	// Opened is called once, before any output. An error ends Run.
	Opened func() error
	// Interrupted is called when reconnecting starts. Resumed is called when it has succeeded, with
	// the number of bytes of output that the device dropped meanwhile.
	Interrupted func()
	Resumed     func(dropped uint64)
}

// Shell is a command or a terminal on a device. It reconnects to a held terminal after an
// interruption. Its methods are safe for concurrent use.
type Shell struct {
	cfg      Config
	input    inputBuffer
	node     client.Opener // used by Run only
	recorded bool          // whether the latest session is recorded; used by Run only

	mu      sync.Mutex
	link    *Link               // nil while disconnected
	request *warrenv1.ShellOpen // opens the next link
	// modes are the terminal modes that the output has set.
	modes vt.Modes
}

// New returns a Shell that is not connected yet. Call Run to start it.
func New(cfg Config) *Shell {
	s := &Shell{cfg: cfg, node: cfg.Node, request: proto.CloneOf(cfg.Open)}
	s.input.changed.L = &s.input.mu
	return s
}

// Run runs the remote program and returns its exit code. When ctx ends, a held terminal keeps
// running, and any other program ends.
func (s *Shell) Run(ctx context.Context) (int, error) {
	defer s.input.close()
	var l *Link
	connect := func(ctx context.Context) (err error) {
		l, err = s.openLink(ctx)
		return err
	}

	err := connect(ctx)
	for isFirstLink := true; err == nil; isFirstLink = false {
		pause := time.After(minReconnectInterval)
		var exit shell.Exit
		// Reconnect only to a held terminal, and only if its link was interrupted.
		if exit, err = s.runLink(ctx, l, isFirstLink); l.Attached == nil || ctx.Err() != nil || !client.Interrupted(err) {
			return exit.Code, err
		}

		s.cfg.Interrupted()
		<-pause
		err = client.Reconnect(ctx, s.cfg.ReconnectTimeout, connect)
	}
	return 0, err
}

func (s *Shell) openLink(ctx context.Context) (l *Link, err error) {
	s.mu.Lock()
	request := proto.CloneOf(s.request)
	s.mu.Unlock()

	l, err = Open(ctx, s.node, request, shell.Output{
		Stdout: func(p []byte) {
			s.trackOutput(p)
			s.cfg.Stdout(p)
			_ = l.Acked(ctx, shell.Stdout, len(p)) // Run reports a broken link
		},
		Stderr: func(p []byte) {
			s.cfg.Stderr(p)
			_ = l.Acked(ctx, shell.Stderr, len(p))
		},
		State: s.cfg.State,
	}, nil)
	if err != nil {
		return nil, err
	}

	// Pin later links to the device that this link has reached.
	s.node = client.SameDevice(s.cfg.Node, l.Session)
	s.mu.Lock()
	window := s.request.GetWindow()
	s.link = l
	s.mu.Unlock()
	// The window may have been resized while the link was being opened.
	if !proto.Equal(window, request.GetWindow()) {
		s.Resize(ctx, window)
	}
	return l, nil
}

// runLink runs one link until it ends, and closes it.
func (s *Shell) runLink(ctx context.Context, l *Link, isFirstLink bool) (shell.Exit, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var resending sync.WaitGroup
	defer func() {
		s.mu.Lock()
		s.link = nil
		s.mu.Unlock()
		cancel(nil)
		l.Close()
		resending.Wait()
	}()

	dropped := s.setResumePoint(l.Attached)
	recorded := client.Recorded(l.Session)
	if recorded && !s.recorded && s.cfg.Recorded != nil {
		s.cfg.Recorded()
	}
	s.recorded = recorded

	if isFirstLink {
		_ = s.input.attachLink(ctx, l, true) // cannot fail, because the first link accepts any offset
		if err := s.cfg.Opened(); err != nil {
			return shell.Exit{}, err
		}
	} else {
		s.cfg.Resumed(dropped)
		// Resend concurrently with l.Run, which reads the acknowledgements that sending may wait
		// for.
		resending.Go(func() {
			if err := s.input.attachLink(ctx, l, false); err != nil {
				cancel(err)
			}
		})
	}

	if dropped > 0 {
		s.restoreModes(l.Attached.GetModes())
	}
	return l.Run(ctx)
}

// setResumePoint makes the next link resume the held terminal that attached describes. It returns
// the number of bytes of output that the device dropped since the previous link. attached may be
// nil.
func (s *Shell) setResumePoint(attached *warrenv1.ShellAttached) (dropped uint64) {
	if attached == nil {
		return 0
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	// Output is an offset in the terminal's output. The request has the offset that was asked for,
	// and attached has the one at which the device continues.
	dropped = attached.GetOutput() - min(s.request.GetResume().GetOutput(), attached.GetOutput())
	s.request.Argv = nil
	s.request.Environment = nil
	s.request.Resume = &warrenv1.ShellResume{Terminal: attached.GetTerminal(), Generation: attached.GetGeneration(), Output: attached.GetOutput()}
	return dropped
}

// restoreModes resets the local terminal's modes and sets the given ones, which are escape
// sequences. It is needed after dropped output, which may have changed the modes.
func (s *Shell) restoreModes(modes []byte) {
	s.mu.Lock()
	sequences := append(s.modes.Reset(), modes...)
	s.modes.Follow(modes)
	s.mu.Unlock()
	s.cfg.Stdout(sequences)
}

// trackOutput updates the terminal modes and the offset at which the next link resumes.
func (s *Shell) trackOutput(output []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.request.GetTerminal() {
		s.modes.Follow(output)
	}
	if resume := s.request.GetResume(); resume != nil {
		resume.Output += uint64(len(output))
	}
}

// ID returns the ID of the held terminal, or "" if the device holds none for this Shell.
func (s *Shell) ID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.request.GetResume().GetTerminal()
}

// Modes returns the terminal modes that the output so far has set.
func (s *Shell) Modes() *vt.Modes {
	s.mu.Lock()
	defer s.mu.Unlock()
	modes := s.modes
	return &modes
}

// Write sends input, or buffers it while reconnecting. It blocks while the remote program does not
// read. Do not call Write or CloseStdin before Config.Opened has been called.
func (s *Shell) Write(p []byte) error { return s.input.write(p) }

// HasUnsentInput reports whether input is waiting for a connection.
func (s *Shell) HasUnsentInput() bool { return s.input.unsent.Load() }

// CloseStdin tells the program that no input follows.
func (s *Shell) CloseStdin() { s.input.writeEOF() }

// Resize sets the terminal's size, now or on reconnecting.
func (s *Shell) Resize(ctx context.Context, w *warrenv1.WindowSize) {
	s.mu.Lock()
	s.request.Window = w
	s.mu.Unlock()
	if l := s.currentLink(); l != nil {
		_ = l.Resize(ctx, int(w.GetColumns()), int(w.GetRows()))
	}
}

// Signal sends one of shell.Signals, if there is a connection.
func (s *Shell) Signal(ctx context.Context, name string) {
	if l := s.currentLink(); l != nil {
		_ = l.Signal(ctx, name)
	}
}

// HangUp asks the device to end a held terminal, and reports whether the request was sent. Once the
// device has ended the terminal, Run returns an error for which IsGone is true.
func (s *Shell) HangUp(ctx context.Context) bool {
	l := s.currentLink()
	return l != nil && l.Attached != nil && l.HangUp(ctx) == nil
}

func (s *Shell) currentLink() *Link {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.link
}
