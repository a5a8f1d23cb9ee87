package vnc

import (
	"context"
	"errors"
	"image"
	"image/color"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/screentest"
	"warren/session/screen/tiles"
	"warren/session/sessiontest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// technician has a session with a host, through the real kinds.
type technician struct {
	t      *testing.T
	client *screentest.Client
	ended  chan error
	cut    func()

	mu      sync.Mutex
	picture image.NRGBA
	events  []*warrenv1.ScreenEvent
	audit   []string
}

// open answers each question for a password with the next of passwords.
func open(t *testing.T, server net.Addr, verb string, rights session.Rights, passwords ...string) *technician {
	at := netip.MustParseAddrPort(server.String())
	host := &session.Host{Name: "printer", Site: "paris", Address: at.Addr(), VNC: at.Port()}
	return openWith(t, Backend{}, session.Request{Verb: verb, Rights: rights, Host: host}, passwords...)
}

// openWith opens a session under a grant that makes the notice optional.
func openWith(t *testing.T, backend screen.Backend, request session.Request, passwords ...string) *technician {
	request.Rights.NoticeOptional = !request.Rights.Consent
	return startSession(t, backend, request, passwords...)
}

func startSession(t *testing.T, backend screen.Backend, request session.Request, passwords ...string) *technician {
	near, far, cut := sessiontest.Pipe()
	v := &technician{t: t, ended: make(chan error, 1), cut: cut}
	v.client = screentest.NewClient(near, screentest.Output{
		Event: func(e *warrenv1.ScreenEvent) {
			v.with(func() { v.events = append(v.events, e) })
			if e.GetPasswordWanted() != nil && len(passwords) > 0 {
				v.send(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Password{Password: passwords[0]}})
				passwords = passwords[1:]
			}
		},
		Painted: func(_ tiles.Frame, p *image.NRGBA) {
			v.with(func() { v.picture = image.NRGBA{Pix: slices.Clone(p.Pix), Stride: p.Stride, Rect: p.Rect} })
		},
	})
	request.Note = func(what string) { v.with(func() { v.audit = append(v.audit, what) }) }
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = v.client.Run(t.Context()) })
	for _, kind := range screen.Kinds(screen.Config{Backend: backend}) {
		if kind.Verb() == request.Verb {
			running.Go(func() { v.ended <- kind.Serve(t.Context(), far, request) })
		}
	}
	return v
}

func (v *technician) with(do func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	do()
}

func (v *technician) send(inputs ...*warrenv1.ScreenInput) {
	for _, in := range inputs {
		if err := v.client.Input(context.Background(), in); err != nil {
			v.t.Error(err)
		}
	}
}

func (v *technician) until(what string, holds func() bool) {
	v.t.Helper()
	waittest.Until(v.t, what, func() (ok bool) {
		if len(v.ended) > 0 {
			v.t.Fatalf("%s: the session ended: %v", what, <-v.ended)
		}
		v.with(func() { ok = holds() })
		return ok
	})
}

func (v *technician) told(what string, is func(*warrenv1.ScreenEvent) bool) {
	v.t.Helper()
	v.until(what, func() bool { return slices.ContainsFunc(v.events, is) })
}

func (v *technician) sees(x, y int, rgb uint32) {
	v.t.Helper()
	v.until("a pixel's colour", func() bool {
		return v.picture.NRGBAAt(x, y) == color.NRGBA{R: byte(rgb >> 16), G: byte(rgb >> 8), B: byte(rgb), A: 255}
	})
}

func (v *technician) reason() string {
	v.t.Helper()
	var end *session.EndError
	if err := waittest.Next(v.t, "the end", v.ended); !errors.As(err, &end) {
		v.t.Fatalf("ended without a reason: %v", err)
	}
	return end.Reason
}

func pointer(x, y int32, buttons uint32) *warrenv1.ScreenInput {
	return &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Pointer{Pointer: &warrenv1.ScreenPointer{X: x, Y: y, Buttons: buttons}}}
}

func copied(text string) *warrenv1.ScreenInput {
	return &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Clipboard{Clipboard: &warrenv1.ScreenClipboard{Mime: copies.Text, Total: uint32(len(text)), Part: []byte(text)}}}
}
