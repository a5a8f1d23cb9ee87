package shell

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/holder"
	"warren/session/sessiontest"
)

// holdingDevice is a Kind with a holder that runs in this process.
type holdingDevice struct {
	*Terminals
	t       *testing.T
	holding *terminalSet
	user    string
	key     []byte // of the technician who opens next
	name    string // likewise
	// unsubscribed makes the next technician's side one that asks for no announcements.
	unsubscribed bool
	link         *fakeLink // nil is a stream without a pacer
	running      sync.WaitGroup
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newHoldingDevice(t *testing.T, l limits) *holdingDevice {
	sessiontest.NoLeaks(t)
	dialer := &holder.Dialer{Socket: filepath.Join(t.TempDir(), "s")}
	d := &holdingDevice{
		Terminals: NewTerminals(dialer, slog.New(slog.DiscardHandler)), t: t, user: must(user.Current()).Username, key: make([]byte, 32),
		holding: newTerminalSet(limits{terminals: cmp.Or(l.terminals, 512), pause: cmp.Or(l.pause, time.Hour), keep: cmp.Or(l.keep, KeepDetached)}),
	}
	listener := must(net.ListenUnix("unix", &net.UnixAddr{Name: dialer.Socket}))
	d.running.Go(func() { holder.Serve(t.Context(), listener, d.holding.serveRequest) })
	keepsItBusy := must(dialer.Dial(t.Context()))
	t.Cleanup(func() { keepsItBusy.Close(); d.running.Wait() })
	return d
}

// attachment is the technician's end of one session.
type attachment struct {
	*Client
	at     *warrenv1.ShellAttached
	err    error
	output bytes.Buffer
	cut    func()

	mu     sync.Mutex // guards output too, for those who read it while Run runs
	states []*warrenv1.TerminalState
	notes  []string
	served chan error // what Serve gave
}

func (a *attachment) locked(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

func (d *holdingDevice) attach(r *warrenv1.ShellRequest) *attachment {
	r.Terminal, r.Hold = true, true
	request := ask(d.user)
	request.Payload, request.TechnicianKey = must(Payload(r)), d.key
	request.Technician = d.name
	technician, device, cut := sessiontest.Pipe()
	if d.link != nil {
		link := *d.link
		link.Stream = device
		device = link
	}
	a := &attachment{cut: cut, served: make(chan error, 1)}
	request.Note = func(what string) { a.locked(func() { a.notes = append(a.notes, what) }) }
	d.running.Go(func() {
		a.served <- New(Holding(d.Terminals)).Serve(d.t.Context(), device, request)
		device.Close()
	})
	out := Output{Stdout: func(p []byte) {
		a.locked(func() { a.output.Write(p) })
		_ = a.Acked(d.t.Context(), Stdout, len(p))
	}}
	if !d.unsubscribed {
		out.State = func(s *warrenv1.TerminalState) { a.locked(func() { a.states = append(a.states, s) }) }
	}
	a.Client = NewClient(technician, out)
	a.at, a.err = a.Attach(waittest.Context(d.t))
	return a
}

func (d *holdingDevice) start(script string) *attachment {
	return d.attach(&warrenv1.ShellRequest{Argv: []string{"sh", "-c", script}})
}

func (d *holdingDevice) resume(a *attachment, generation, output uint64) *attachment {
	return d.attach(&warrenv1.ShellRequest{Resume: &warrenv1.ShellResume{Terminal: a.at.GetTerminal(), Generation: generation, Output: output}})
}

func (d *holdingDevice) awaitEmpty() {
	waittest.Until(d.t, "the end of all terminals", func() bool {
		d.holding.mu.Lock()
		defer d.holding.mu.Unlock()
		return len(d.holding.terminals) == 0
	})
}

func TestDetachedProgramRunsOn(t *testing.T) {
	d := newHoldingDevice(t, limits{pause: time.Millisecond})
	first := d.start(`printf '\033[?2004h'; head -c 2000000 /dev/zero | tr '\0' x; printf 'a\033[6nb'; exit 7`)
	first.cut()
	waittest.Until(t, "the exit", func() bool { return d.holding.describeAll()[0].GetTerminal().GetExited() })
	for _, generation := range []uint64{1, 0} { // nobody has hung up, so the exit code stays
		a := d.resume(first, generation, 0)
		if exit := must(a.Run(waittest.Context(t))); exit.Code != 7 || a.at.GetOutput() != 2000014-Window || string(a.at.GetModes()) != "\x1b[?2004h" {
			t.Errorf("%+v after %v", exit, a.at)
		}
		if got := a.output.String(); got != strings.Repeat("x", Window-6)+"a\x00\x00\x00\x00b" {
			t.Errorf("%d bytes, ending in %q", len(got), strings.TrimLeft(got, "x"))
		}
	}
}

func TestDetachedTerminalExpires(t *testing.T) {
	d := newHoldingDevice(t, limits{pause: time.Millisecond, keep: 2 * time.Millisecond})
	a := d.start(`trap "" HUP TERM; sleep 6000`)
	a.cut()
	d.awaitEmpty()
	if err := d.resume(a, 0, 0).err; a.at == nil || !errors.Is(err, ErrGone) {
		t.Errorf("%v, then %v", a.at, err)
	}
}

func TestTakeover(t *testing.T) {
	d, ctx := newHoldingDevice(t, limits{}), waittest.Context(t)
	first := d.start(`until read code; do :; done; exit $code`)
	_ = first.CloseStdin(ctx)
	input := d.holding.get(first.at.GetTerminal()).bridge.input
	waittest.Until(t, "the end of input", func() bool {
		input.mu.Lock()
		defer input.mu.Unlock()
		return input.ended
	})
	second := d.resume(first, 0, 0)
	if _, err := first.Run(ctx); !errors.Is(err, ErrTaken) {
		t.Errorf("the first was told %v", err)
	}
	if err := d.resume(first, first.at.GetGeneration(), 0).err; !errors.Is(err, ErrTaken) {
		t.Errorf("the first came back: %v", err)
	}
	_ = second.Write(ctx, []byte("9\n"))
	if exit, err := second.Run(ctx); exit.Code != 9 {
		t.Errorf("%+v, %v", exit, err)
	}
}

func TestOnlyItsOwnerResumes(t *testing.T) {
	d := newHoldingDevice(t, limits{})
	a, owner := d.start("cat"), d.key
	if err := d.resume(a, 1, 1<<40).err; !errors.Is(err, ErrGone) {
		t.Errorf("output that never was: %v", err)
	}
	if _, err := d.holding.findForUser(a.at.GetTerminal(), "other"); err == nil {
		t.Error("resumed as another user")
	}
	d.key = bytes.Repeat([]byte{1}, 32)
	if err := d.resume(a, 0, 0).err; !errors.Is(err, ErrGone) {
		t.Errorf("another technician: %v", err)
	}
	d.key = owner
	if err := d.resume(a, 1, 0).err; err != nil {
		t.Errorf("its owner: %v", err)
	}
}

func TestPlanEndsTerminals(t *testing.T) {
	d := newHoldingDevice(t, limits{})
	for name, change := range map[string]func(*session.Plan){
		"revoked":    func(p *session.Plan) { p.Technicians = nil },
		"moved":      func(p *session.Plan) { p.Technicians[0].Node[0]++ },
		"other verb": func(p *session.Plan) { p.Grants[0].Verbs = []string{"files"} },
		"on a host":  func(p *session.Plan) { p.Grants[0].Host = "nas" },
		"other user": func(p *session.Plan) { p.Grants[0].Users = []string{"other"} },
	} {
		d.start("cat").cut()
		plan := session.Plan{
			Technicians: []session.Technician{{Key: d.key}},
			Grants:      []session.Grant{{Technician: d.key, Verbs: []string{Verb}, Users: []string{d.user}}},
		}
		check := func(want int) {
			d.Apply(plan)
			if err := d.enforcePlan(t.Context()); err != nil || len(d.holding.describeAll()) != want {
				t.Fatalf("%s: %v, %v; want %d", name, d.holding.describeAll(), err, want)
			}
		}
		check(1)
		change(&plan)
		check(0)
	}
}

func TestUnheldFallback(t *testing.T) {
	d := newHoldingDevice(t, limits{terminals: 1})
	check := func(why string, a *attachment, code int) {
		if exit, err := a.Run(waittest.Context(t)); a.at != nil || exit.Code != code {
			t.Errorf("%s: %v, %+v, %v", why, a.at, exit, err)
		}
	}
	check("no such command", d.attach(&warrenv1.ShellRequest{Argv: []string{"warren-none"}}), 127)
	d.start("cat")
	check("holder full", d.start("exit 3"), 3)
	d.Terminals = NewTerminals(&holder.Dialer{Socket: filepath.Join(t.TempDir(), "missing", "s"), Helper: []string{"/bin/false", "false"}}, d.log)
	check("no place for a socket", d.start("exit 4"), 4)
	d.Terminals = NewTerminals(&holder.Dialer{Socket: filepath.Join(t.TempDir(), "s"), Helper: d.dialer.Helper}, d.log)
	check("holder fails", d.start("exit 5"), 5)
}

func TestThousandLeaveNothing(t *testing.T) {
	waittest.Long(t)
	d := newHoldingDevice(t, limits{})
	files := func() int { return len(must(os.ReadDir("/proc/self/fd"))) }
	before := files()
	for range 1000 {
		ctx, cancel := context.WithTimeout(t.Context(), waittest.Patience)
		a := d.start("exit 1")
		if exit, err := a.Run(ctx); a.at == nil || exit.Code != 1 || a.HangUp(ctx) != nil {
			t.Fatalf("%v, %+v, %v", a.at, exit, err)
		}
		cancel()
	}
	d.awaitEmpty()
	waittest.Until(t, "all files to be closed", func() bool { return files() <= before })
}
