package ipmi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/bougou/go-ipmi/pkg/client"
	"github.com/bougou/go-ipmi/pkg/types"

	"warren/programs/poller/internal/server"
)

// overtime is how long closing a session may go on after a poll's time has run out.
const overtime = 3 * time.Second

// greeting is Get Channel Authentication Capabilities outside a session (IPMI 2.0, 22.13).
const greeting = "\x06\x00\xff\x07" + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x09" + "\x20\x18\xc8\x81\x00\x38\x8e\x04\xb5"

// session is one login. It is also the library's connection and its dialer.
type session struct {
	net.Conn
	ipmi   *client.Client
	active atomic.Bool
}

// Dial implements the library's dialer.
func (s *session) Dial(string, string) (net.Conn, error) { return s, nil }

// Read drops what the library must not see. Within a session it would accept a packet that
// is not encrypted, and a malformed one makes it panic in a goroutine of its own.
func (s *session) Read(b []byte) (int, error) {
	const (
		format      = 4
		payloadType = 5
		rmcpPlus    = 0x06
		protected   = 0xc0
	)
	for {
		n, err := s.Conn.Read(b)
		if err != nil {
			return n, err
		}
		parse := func() error {
			_ = s.ipmi.ParseRmcpResponse(context.Background(), slices.Clone(b[:n]), types.Command{}, &client.CommandRawResponse{}) // only a panic matters
			return nil
		}
		if n <= payloadType || b[format] != rmcpPlus {
			continue
		}
		if s.active.Load() && b[payloadType] != protected {
			continue
		}
		if panicked := catchPanic(parse); panicked == nil {
			return n, nil
		}
	}
}

var errMalformed = errors.New("the controller's answer is malformed")

// catchPanic turns a panic of the library, which trusts the lengths in an answer, into an error.
func catchPanic(call func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = errMalformed
		}
	}()
	return call()
}

// withSession logs in, calls do and logs out. Its errors are for people.
func (p *prober) withSession(ctx context.Context, level types.PrivilegeLevel, do func(*client.Client) error) error {
	if err := p.logins.CheckPause(); err != nil {
		return err
	}
	conn, err := p.greet(ctx)
	if err != nil {
		return p.Explain(err)
	}
	defer conn.Close()
	var s *session
	for i, suite := range p.suites {
		s = &session{Conn: conn}
		if s.ipmi, err = client.NewClient(p.Target.Host, int(p.Target.Port), p.Option("username"), string(p.Secret)); err != nil {
			return errors.New("an IPMI user name has at most 16 bytes")
		}
		s.ipmi.WithUDPProxy(s).WithCipherSuiteID(suite).WithMaxPrivilegeLevel(level)
		err = catchPanic(func() error { return s.logIn(ctx, suite) })
		if err == nil {
			p.suites[0], p.suites[i] = p.suites[i], p.suites[0]
		}
		if !errors.Is(err, errSuite) || ctx.Err() != nil {
			break
		}
	}
	switch {
	case errors.Is(err, server.ErrRefused):
		return p.logins.Failed(err)
	case err != nil:
		return p.explain(ctx, err)
	}
	p.logins.Succeeded()
	defer func() {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), overtime)
		defer stop()
		// The client's settings must not change here: an exchange that ran out of time may
		// still read them, in a goroutine of the library.
		_ = catchPanic(func() error { return s.ipmi.Close(ctx) }) // if this fails, the session expires within a minute
	}()
	if level > types.PrivilegeLevelUser { // a session begins at the level User
		if _, err := s.ipmi.SetSessionPrivilegeLevel(ctx, level); err != nil {
			return fmt.Errorf("the account did not get the privilege Operator: %w", p.explain(ctx, err))
		}
	}
	return catchPanic(func() error { return do(s.ipmi) })
}

// greet connects to the target, over IPv4 if it can, and checks that something there speaks IPMI.
// It repeats the greeting after a timeout.
func (p *prober) greet(ctx context.Context) (net.Conn, error) {
	const attempts = 4
	conn, err := p.Dialer.DialContext(ctx, "udp4", p.Target.Address())
	if err != nil {
		if conn, err = p.Dialer.DialContext(ctx, "udp", p.Target.Address()); err != nil {
			return nil, err
		}
	}
	answer := make([]byte, 64)
	for attempt := 0; attempt < attempts && ctx.Err() == nil && (attempt == 0 || errors.Is(err, os.ErrDeadlineExceeded)); attempt++ {
		var n int
		if _, err = conn.Write([]byte(greeting)); err == nil {
			_ = conn.SetReadDeadline(time.Now().Add(time.Second)) // it is open
			n, err = conn.Read(answer)
		}
		if err == nil && n > 4 && string(answer[:4]) == greeting[:4] {
			return conn, nil
		}
	}
	conn.Close()
	if err == nil && ctx.Err() == nil {
		return nil, fmt.Errorf("%s does not speak IPMI", p.Target.Address())
	}
	return nil, cmp.Or(err, ctx.Err())
}

var errSuite = errors.New("the controller opens no IPMI 2.0 session with cipher suite 17 or 3")

// logIn opens a session with one cipher suite. It returns errSuite if another suite may work.
func (s *session) logIn(ctx context.Context, suite types.CipherSuiteID) error {
	opened, err := s.ipmi.OpenSession(ctx)
	auth, integrity, encryption, _ := types.GetCipherSuiteAlgorithms(suite)
	if status, ok := errors.AsType[*types.RmcpStatusError](err); ok && status.StatusCode() == types.RmcpStatusCodeNoResToCreateSess {
		return errors.New("the controller has no session free")
	}
	if err != nil || types.AuthAlg(opened.AuthAlg) != auth || types.IntegrityAlg(opened.IntegrityAlg) != integrity || types.CryptAlg(opened.CryptAlg) != encryption {
		return errSuite
	}
	if _, err = s.ipmi.RAKPMessage1(ctx); err == nil {
		_, err = s.ipmi.RAKPMessage3(ctx)
	}
	if status, ok := errors.AsType[*types.RmcpStatusError](err); ok {
		return fmt.Errorf("%w, or lacks the privilege (%s)", server.ErrRefused, status.StatusCode())
	}
	if errors.Is(err, client.ErrRAKPAuthentication) {
		return server.ErrRefused
	}
	if err != nil {
		return errSuite
	}
	s.active.Store(true)
	return nil
}

// explain turns an error of the library into one for people. It recognises a timeout by its text,
// since the library has no type for that.
func (p *prober) explain(ctx context.Context, err error) error {
	answer, refused := types.IsResponseError(err)
	switch {
	case ctx.Err() != nil:
		return p.Explain(ctx.Err())
	case errors.Is(err, syscall.ECONNREFUSED):
		return p.Explain(err)
	case refused && answer.CompletionCode() != 0:
		return fmt.Errorf("the controller refuses the command: %s", answer.CompletionCode().String())
	case refused:
		return errMalformed
	case strings.Contains(err.Error(), "IPMI LAN:"):
		return p.Explain(os.ErrDeadlineExceeded)
	}
	return err
}

// isUnsupported reports whether the controller has answered that it does not have or know
// something.
func isUnsupported(err error) bool {
	answer, ok := types.IsResponseError(err)
	return ok && slices.Contains([]types.CompletionCode{types.CodeInvalidCommand, types.CodeIllegalCommand, types.CodeRequestedDataNotPresent}, answer.CompletionCode())
}
