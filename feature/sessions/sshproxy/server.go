package sshproxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"

	"golang.org/x/crypto/ssh"

	"warren/feature/sessions/forwards"
	"warren/mesh/identity/osuser"
	"warren/node/client"
	"warren/node/fault"
	"warren/session/forward"
)

// serverVersion begins like OpenSSH's version, because OpenSSH's client sends the request
// eow@openssh.com to no other server. Without that request, `ssh host yes | head` never ends.
const serverVersion = "SSH-2.0-OpenSSH_compatible warren"

// maxOpening limits how many sessions are being opened at once. Further sessions wait in the proxy,
// where their timeout has not started yet.
const maxOpening = 16

// Config describes the device to which one SSH connection leads.
type Config struct {
	Opener  client.Opener
	Device  string
	HostKey ssh.Signer
	// Stderr receives the refusals for which SSH has no message.
	Stderr io.Writer
}

// server serves one SSH connection.
type server struct {
	Config
	conn    *ssh.ServerConn
	end     context.CancelCauseFunc
	running sync.WaitGroup
	// openingSlots is a semaphore of size maxOpening.
	openingSlots chan struct{}

	// dialer is the tunnel for all direct-tcpip channels.
	dialer    sharedSession[*forwards.Tunnel]
	agent     sharedSession[string]                  // the path of the agent's socket on the device
	listeners map[forward.Address]context.CancelFunc // stops each remote forward; used by serveRequests only
}

// Serve speaks SSH on conn. It returns nil when the client leaves, and an error if a forward is
// lost. When it returns, conn is closed and all its sessions have ended.
func Serve(ctx context.Context, conn net.Conn, cfg Config) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	context.AfterFunc(ctx, func() { _ = conn.Close() })

	sshConn, channels, requests, err := ssh.NewServerConn(conn, serverConfig(cfg.HostKey))
	if err != nil {
		return fault.New(fault.Invalid, "no SSH client completed a handshake on standard input: %w", err).
			Try("warren ssh-config, or add a PORT")
	}

	cfg.Opener = patientOpener{userOpener{cfg.Opener, sshConn.User()}}
	s := &server{Config: cfg, conn: sshConn, end: end, openingSlots: make(chan struct{}, maxOpening), listeners: map[forward.Address]context.CancelFunc{}}
	s.running.Go(func() { s.serveRequests(ctx, requests) })
	for ch := range channels {
		s.running.Go(func() { s.serveChannel(ctx, ch) })
	}

	err = context.Cause(ctx)
	end(nil)
	s.running.Wait()
	return err
}

// patientOpener opens sessions that outlast a longer outage, because SSH cannot resume a session.
type patientOpener struct{ client.Opener }

func (p patientOpener) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	r.Patient = true
	return p.Opener.OpenSession(ctx, r)
}

// userOpener names the SSH client's user in every session, even in a forward, so that the device
// refuses a disabled account as sshd does.
type userOpener struct {
	client.Opener
	user string
}

func (o userOpener) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	// A grant of forwards names no service account, so pass on only a user that "*" in a grant
	// covers.
	if osuser.CoveredByAny(o.user) {
		r.User = o.user
	}
	return o.Opener.OpenSession(ctx, r)
}

// Refuse shows reason to the SSH client as a banner, and closes conn.
func Refuse(conn net.Conn, hostKey ssh.Signer, reason error) {
	config := serverConfig(hostKey)
	config.PublicKeyCallback = nil
	config.PasswordCallback = nil
	config.KeyboardInteractiveCallback = nil
	config.BannerCallback = func(ssh.ConnMetadata) string { return fault.Format(reason) + "\n" }
	config.NoClientAuthCallback = func(ssh.ConnMetadata) (*ssh.Permissions, error) { return nil, reason }
	_, _, _, _ = ssh.NewServerConn(conn, config) // the handshake fails, as intended
}

// serverConfig returns a configuration that accepts any credential or none. Some libraries, such as
// paramiko, never try to log in without a credential.
func serverConfig(hostKey ssh.Signer) *ssh.ServerConfig {
	config := &ssh.ServerConfig{
		NoClientAuth: true, ServerVersion: serverVersion,
		PublicKeyCallback:           func(ssh.ConnMetadata, ssh.PublicKey) (*ssh.Permissions, error) { return nil, nil },
		PasswordCallback:            func(ssh.ConnMetadata, []byte) (*ssh.Permissions, error) { return nil, nil },
		KeyboardInteractiveCallback: func(ssh.ConnMetadata, ssh.KeyboardInteractiveChallenge) (*ssh.Permissions, error) { return nil, nil },
	}
	config.AddHostKey(hostKey)
	return config
}

func (s *server) serveChannel(ctx context.Context, newChannel ssh.NewChannel) {
	switch newChannel.ChannelType() {
	case "session":
		s.serveSession(ctx, newChannel)
	case "direct-tcpip":
		s.serveDirectTCPIP(ctx, newChannel)
	default:
		_ = newChannel.Reject(ssh.UnknownChannelType, s.formatError(onlyTCPError()))
	}
}

// serveRequests answers the connection's global requests in order, as RFC 4254, section 4, demands.
// It replies to a keepalive with a failure, which is usual.
func (s *server) serveRequests(ctx context.Context, requests <-chan *ssh.Request) {
	for r := range requests {
		var err error
		switch r.Type {
		case "tcpip-forward":
			err = s.startListening(ctx, r)
		case "cancel-tcpip-forward":
			_ = r.Reply(s.stopListening(r.Payload), nil)
		case "streamlocal-forward@openssh.com":
			err = onlyTCPError()
		default:
			_ = r.Reply(false, nil)
		}

		if err != nil {
			if ctx.Err() == nil {
				fmt.Fprint(s.Stderr, s.formatError(err)+"\r\n") // ssh may have put the terminal into raw mode
			}
			_ = r.Reply(false, nil)
		}
	}
}

// openSession opens a session as the user that the SSH client logged in as.
func (s *server) openSession(ctx context.Context, verb, detail string, payload []byte) (client.Session, error) {
	s.openingSlots <- struct{}{}
	defer func() { <-s.openingSlots }()
	return s.Opener.OpenSession(ctx, client.SessionRequest{
		Device: s.Device, User: s.conn.User(), Verb: verb, Detail: detail, Payload: payload,
	})
}

// formatError returns the text of err for a user of ssh. It rewrites a hint about warren's --user
// flag as USER@DEVICE.
func (s *server) formatError(err error) string {
	f := fault.Of(err)
	if rest, ok := strings.CutPrefix(f.Hint, "--user "); ok {
		user, _, _ := strings.Cut(rest, ",")
		f = f.Try("%s@%s%s", user, s.Device, rest[len(user):])
	}

	if f.Hint == "" && f.Kind == fault.Unavailable {
		f = f.Try("warren ping %s", s.Device)
	}
	return fault.Format(f)
}

var errMalformed = errors.New("the SSH client sent a malformed request")

// sharedSession is a session that several channels use. The first channel that needs it opens it. T
// is the result of opening it.
type sharedSession[T any] struct {
	mu      sync.Mutex
	attempt func() (T, error)
}

// get returns the session's value. It calls open unless an earlier call has succeeded or is in
// progress.
func (s *sharedSession[T]) get(open func() (T, error)) (T, error) {
	s.mu.Lock()
	if s.attempt == nil {
		s.attempt = sync.OnceValues(func() (T, error) {
			value, err := open()
			if err != nil {
				s.reset()
			}
			return value, err
		})
	}

	attempt := s.attempt
	s.mu.Unlock()
	return attempt()
}

// reset makes the next call of get open a new session.
func (s *sharedSession[T]) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempt = nil
}
