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

// leastBetween keeps a device that drops every session from being asked in a loop.
const leastBetween = 200 * time.Millisecond

// Config says what a Shell opens, and whom it tells. Run calls the functions one at
// a time; all but Recorded and State are required.
type Config struct {
	Node client.Opener
	Open *warrenv1.ShellOpen
	// Patience is how long it tries to reconnect; 0 is for ever.
	Patience time.Duration
	// Stdout and Stderr may block, which makes the program wait.
	Stdout, Stderr func([]byte)
	// Recorded is called before any output that the device records, and again only if it
	// has not recorded in between.
	Recorded func()
	// State is as in shell.Output.
	State func(*warrenv1.TerminalState)
	// Opened is called once, before any output. An error ends Run.
	Opened func() error
	// Interrupted is called when reconnecting starts, and Resumed when it has
	// succeeded, with how many bytes of output were dropped meanwhile.
	Interrupted func()
	Resumed     func(dropped uint64)
}

// Shell is a command or a terminal on a device. Its methods are safe for concurrent
// use.
type Shell struct {
	cfg      Config
	input    input
	node     client.Opener // used by Run only
	recorded bool          // likewise

	mu    sync.Mutex
	link  *Link               // nil while there is none
	open  *warrenv1.ShellOpen // what the next link asks for
	modes vt.Modes
}

// New makes a Shell; Run it.
func New(cfg Config) *Shell {
	s := &Shell{cfg: cfg, node: cfg.Node, open: proto.CloneOf(cfg.Open)}
	s.input.changed.L = &s.input.mu
	return s
}

// Run returns the program's exit code. The end of ctx detaches from a held terminal,
// and ends anything else.
func (s *Shell) Run(ctx context.Context) (int, error) {
	defer s.input.close()
	var l *Link
	connect := func(ctx context.Context) (err error) {
		l, err = s.connect(ctx)
		return err
	}
	err := connect(ctx)
	for first := true; err == nil; first = false {
		pause := time.After(leastBetween)
		var exit shell.Exit
		if exit, err = s.carry(ctx, l, first); l.Attached == nil || ctx.Err() != nil || !client.Interrupted(err) {
			return exit.Code, err
		}
		s.cfg.Interrupted()
		<-pause
		err = client.Reconnect(ctx, s.cfg.Patience, connect)
	}
	return 0, err
}

func (s *Shell) connect(ctx context.Context) (l *Link, err error) {
	s.mu.Lock()
	open := proto.CloneOf(s.open)
	s.mu.Unlock()
	l, err = Open(ctx, s.node, open, shell.Output{
		Stdout: func(p []byte) {
			s.follow(p)
			s.cfg.Stdout(p)
			_ = l.Acked(ctx, shell.Stdout, len(p)) // Run finds out why not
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
	s.node = client.SameDevice(s.cfg.Node, l.Session)
	s.mu.Lock()
	window := s.open.GetWindow()
	s.link = l
	s.mu.Unlock()
	if !proto.Equal(window, open.GetWindow()) {
		s.Resize(ctx, window)
	}
	return l, nil
}

// carry runs one link to its end.
func (s *Shell) carry(ctx context.Context, l *Link, first bool) (shell.Exit, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var resent sync.WaitGroup
	defer func() {
		s.mu.Lock()
		s.link = nil
		s.mu.Unlock()
		cancel(nil)
		l.Close()
		resent.Wait()
	}()
	dropped := s.continueAt(l.Attached)
	recorded := client.Recorded(l.Session)
	if recorded && !s.recorded && s.cfg.Recorded != nil {
		s.cfg.Recorded()
	}
	s.recorded = recorded
	if first {
		_ = s.input.attach(ctx, l, true) // any offset is right at first
		if err := s.cfg.Opened(); err != nil {
			return shell.Exit{}, err
		}
	} else {
		s.cfg.Resumed(dropped)
		resent.Go(func() { // beside Run, which reads the acknowledgements it may wait for
			if err := s.input.attach(ctx, l, false); err != nil {
				cancel(err)
			}
		})
	}
	if dropped > 0 {
		s.restore(l.Attached.GetModes())
	}
	return l.Run(ctx)
}

// continueAt notes where a held terminal is, and gives how much output is missing
// before that.
func (s *Shell) continueAt(at *warrenv1.ShellAttached) (dropped uint64) {
	if at == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	dropped = at.GetOutput() - min(s.open.GetResume().GetOutput(), at.GetOutput())
	s.open.Argv = nil
	s.open.Environment = nil
	s.open.Resume = &warrenv1.ShellResume{Terminal: at.GetTerminal(), Generation: at.GetGeneration(), Output: at.GetOutput()}
	return dropped
}

func (s *Shell) restore(modes []byte) {
	s.mu.Lock()
	sequences := append(s.modes.Reset(), modes...)
	s.modes.Follow(modes)
	s.mu.Unlock()
	s.cfg.Stdout(sequences)
}

func (s *Shell) follow(output []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open.GetTerminal() {
		s.modes.Follow(output)
	}
	if resume := s.open.GetResume(); resume != nil {
		resume.Output += uint64(len(output))
	}
}

// ID names the terminal that the device holds; it is empty for anything else.
func (s *Shell) ID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open.GetResume().GetTerminal()
}

// Modes returns the terminal modes that the output so far has set.
func (s *Shell) Modes() *vt.Modes {
	s.mu.Lock()
	defer s.mu.Unlock()
	modes := s.modes
	return &modes
}

// Write sends input, or keeps it while reconnecting. It blocks while the program
// does not read. Call it, and CloseStdin, only from Config.Opened on.
func (s *Shell) Write(p []byte) error { return s.input.write(p) }

// Unsent reports whether input is waiting for a connection.
func (s *Shell) Unsent() bool { return s.input.unsent.Load() }

// CloseStdin tells the program that no input follows.
func (s *Shell) CloseStdin() { s.input.end() }

// Resize sets the terminal's size, now or on reconnecting.
func (s *Shell) Resize(ctx context.Context, w *warrenv1.WindowSize) {
	s.mu.Lock()
	s.open.Window = w
	s.mu.Unlock()
	if l := s.current(); l != nil {
		_ = l.Resize(ctx, int(w.GetColumns()), int(w.GetRows()))
	}
}

// Signal sends one of shell.Signals, if there is a connection.
func (s *Shell) Signal(ctx context.Context, name string) {
	if l := s.current(); l != nil {
		_ = l.Signal(ctx, name)
	}
}

// HangUp asks the device to end a held terminal, and reports whether that was sent.
// Run's error is Gone once the device has done it.
func (s *Shell) HangUp(ctx context.Context) bool {
	l := s.current()
	return l != nil && l.Attached != nil && l.HangUp(ctx) == nil
}

func (s *Shell) current() *Link {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.link
}
