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

// closeGrace is how long closing a session may go on after a poll's time has run out.
const closeGrace = 3 * time.Second

// greeting is the request Get Channel Authentication Capabilities, which needs no session (IPMI
// 2.0, 22.13).
const greeting = "\x06\x00\xff\x07" + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x09" + "\x20\x18\xc8\x81\x00\x38\x8e\x04\xb5"

// session is one login. It also serves as the dialer and the connection of the library go-ipmi, so
// that it can filter the packets that the library reads.
type session struct {
	net.Conn
	ipmi *client.Client
	// active is true once the login has succeeded.
	active atomic.Bool
}

// Dial implements go-ipmi's dialer, and returns the session itself.
func (s *session) Dial(string, string) (net.Conn, error) { return s, nil }

// Read returns the next packet that is safe for go-ipmi, and drops all others. Within a session,
// the library would accept a packet that is not encrypted. A malformed packet would make it panic
// in a goroutine of its own.
func (s *session) Read(b []byte) (int, error) {
	const (
		formatOffset              = 4
		payloadTypeOffset         = 5
		formatRMCPPlus            = 0x06
		encryptedAndAuthenticated = 0xc0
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
		if n <= payloadTypeOffset || b[formatOffset] != formatRMCPPlus {
			continue
		}
		if s.active.Load() && b[payloadTypeOffset] != encryptedAndAuthenticated {
			continue
		}
		if panicErr := catchPanic(parse); panicErr == nil {
			return n, nil
		}
	}
}

var errMalformed = errors.New("the controller's answer is malformed")

// catchPanic turns a panic in call into an error. go-ipmi can panic because it trusts the lengths
// in a response.
func catchPanic(call func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = errMalformed
		}
	}()
	return call()
}

// withSession logs in, calls fn and logs out. Its errors are worded for users.
func (p *prober) withSession(ctx context.Context, level types.PrivilegeLevel, fn func(*client.Client) error) error {
	if err := p.loginBackoff.CheckPause(); err != nil {
		return err
	}

	conn, err := p.dialAndGreet(ctx)
	if err != nil {
		return p.Explain(err)
	}
	defer conn.Close()

	// Try the cipher suites in turn, and move the one that works to the front.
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
		if !errors.Is(err, errCipherSuite) || ctx.Err() != nil {
			break
		}
	}

	switch {
	case errors.Is(err, server.ErrRefused):
		return p.loginBackoff.RecordFailure(err)
	case err != nil:
		return p.explainError(ctx, err)
	}
	p.loginBackoff.Reset()

	defer func() {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), closeGrace)
		defer stop()
		// The client's settings must not change here: an exchange that ran out of time may
		// still read them, in a goroutine of the library.
		_ = catchPanic(func() error { return s.ipmi.Close(ctx) }) // if this fails, the session expires within a minute
	}()

	if level > types.PrivilegeLevelUser { // a session begins at the level User
		if _, err := s.ipmi.SetSessionPrivilegeLevel(ctx, level); err != nil {
			return fmt.Errorf("the account did not get the privilege Operator: %w", p.explainError(ctx, err))
		}
	}
	return catchPanic(func() error { return fn(s.ipmi) })
}

// dialAndGreet connects to the target, over IPv4 if it can, and checks that the target speaks IPMI.
// It repeats the greeting after a timeout.
func (p *prober) dialAndGreet(ctx context.Context) (net.Conn, error) {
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
			_ = conn.SetReadDeadline(time.Now().Add(time.Second)) // this cannot fail, since conn is open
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

var errCipherSuite = errors.New("the controller opens no IPMI 2.0 session with cipher suite 17 or 3")

// logIn opens a session with one cipher suite. It returns errCipherSuite if another suite may work.
func (s *session) logIn(ctx context.Context, suite types.CipherSuiteID) error {
	opened, err := s.ipmi.OpenSession(ctx)
	auth, integrity, encryption, _ := types.GetCipherSuiteAlgorithms(suite)
	if status, ok := errors.AsType[*types.RmcpStatusError](err); ok && status.StatusCode() == types.RmcpStatusCodeNoResToCreateSess {
		return errors.New("the controller has no session free")
	}
	if err != nil || types.AuthAlg(opened.AuthAlg) != auth || types.IntegrityAlg(opened.IntegrityAlg) != integrity || types.CryptAlg(opened.CryptAlg) != encryption {
		return errCipherSuite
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
		return errCipherSuite
	}

	s.active.Store(true)
	return nil
}

// explainError turns an error of go-ipmi into a message for users. It recognises a timeout by its
// text, since the library has no type for that.
func (p *prober) explainError(ctx context.Context, err error) error {
	responseErr, refused := types.IsResponseError(err)
	switch {
	case ctx.Err() != nil:
		return p.Explain(ctx.Err())
	case errors.Is(err, syscall.ECONNREFUSED):
		return p.Explain(err)
	case refused && responseErr.CompletionCode() != 0:
		return fmt.Errorf("the controller refuses the command: %s", responseErr.CompletionCode().String())
	case refused:
		return errMalformed
	case strings.Contains(err.Error(), "IPMI LAN:"):
		return p.Explain(os.ErrDeadlineExceeded)
	}
	return err
}

// isUnsupported reports whether the controller has answered that it does not support the command,
// or does not have the requested data.
func isUnsupported(err error) bool {
	responseErr, ok := types.IsResponseError(err)
	return ok && slices.Contains([]types.CompletionCode{types.CodeInvalidCommand, types.CodeIllegalCommand, types.CodeRequestedDataNotPresent}, responseErr.CompletionCode())
}
