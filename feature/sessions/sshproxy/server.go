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

// serverVersion begins as OpenSSH's, whose client sends eow@openssh.com to no
// other server. Without that request `ssh host yes | head` never ends.
const serverVersion = "SSH-2.0-OpenSSH_compatible warren"

// maxOpening bounds the sessions that are being opened at once. The others wait
// here, where their time limit does not run yet.
const maxOpening = 16

// Config is what one SSH connection leads to.
type Config struct {
	Opener  client.Opener
	Device  string
	HostKey ssh.Signer
	// Stderr takes the refusals for which SSH has no message.
	Stderr io.Writer
}

// server is one SSH connection.
type server struct {
	Config
	conn    *ssh.ServerConn
	end     context.CancelCauseFunc
	running sync.WaitGroup
	opening chan struct{}

	dialer    shared[*forwards.Tunnel]
	agent     shared[string]                         // the path of its socket
	listeners map[forward.Address]context.CancelFunc // used by serveRequests only
}

// Serve speaks SSH on conn until the client leaves, which gives nil, or a forward
// is lost. It closes conn, and its sessions have ended when it returns.
func Serve(ctx context.Context, conn net.Conn, cfg Config) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	sshConn, channels, requests, err := ssh.NewServerConn(conn, serverConfig(cfg.HostKey))
	if err != nil {
		return fault.New(fault.Invalid, "no SSH client completed a handshake on standard input: %w", err).
			Try("warren ssh-config, or add a PORT")
	}
	cfg.Opener = patient{loggedIn{cfg.Opener, sshConn.User()}}
	s := &server{Config: cfg, conn: sshConn, end: end, opening: make(chan struct{}, maxOpening), listeners: map[forward.Address]context.CancelFunc{}}
	s.running.Go(func() { s.serveRequests(ctx, requests) })
	for ch := range channels {
		s.running.Go(func() { s.serveChannel(ctx, ch) })
	}
	err = context.Cause(ctx)
	end(nil)
	s.running.Wait()
	return err
}

// patient opens sessions that outlast an outage, since SSH cannot resume them.
type patient struct{ client.Opener }

func (p patient) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	r.Patient = true
	return p.Opener.OpenSession(ctx, r)
}

// loggedIn names the client's user in forwards too, so that the device refuses a
// closed account as sshd does.
type loggedIn struct {
	client.Opener
	user string
}

func (l loggedIn) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	if osuser.CoveredByAny(l.user) { // a grant of forwards names no service account
		r.User = l.user
	}
	return l.Opener.OpenSession(ctx, r)
}

// Refuse shows the client why as a banner, and closes conn.
func Refuse(conn net.Conn, hostKey ssh.Signer, why error) {
	config := serverConfig(hostKey)
	config.PublicKeyCallback = nil
	config.PasswordCallback = nil
	config.KeyboardInteractiveCallback = nil
	config.BannerCallback = func(ssh.ConnMetadata) string { return fault.Format(why) + "\n" }
	config.NoClientAuthCallback = func(ssh.ConnMetadata) (*ssh.Permissions, error) { return nil, why }
	_, _, _, _ = ssh.NewServerConn(conn, config) // fails, as it is meant to
}

// serverConfig takes any credential, since libraries such as paramiko do not try without one.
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

func (s *server) serveChannel(ctx context.Context, ch ssh.NewChannel) {
	switch ch.ChannelType() {
	case "session":
		s.serveSession(ctx, ch)
	case "direct-tcpip":
		s.serveDirect(ctx, ch)
	default:
		_ = ch.Reject(ssh.UnknownChannelType, s.sentence(onlyTCP()))
	}
}

// serveRequests answers in order, as RFC 4254, section 4, demands. A failure is
// the usual answer to a keepalive.
func (s *server) serveRequests(ctx context.Context, requests <-chan *ssh.Request) {
	for r := range requests {
		var err error
		switch r.Type {
		case "tcpip-forward":
			err = s.listen(ctx, r)
		case "cancel-tcpip-forward":
			_ = r.Reply(s.stopListening(r.Payload), nil)
		case "streamlocal-forward@openssh.com":
			err = onlyTCP()
		default:
			_ = r.Reply(false, nil)
		}
		if err != nil {
			if ctx.Err() == nil {
				fmt.Fprint(s.Stderr, s.sentence(err)+"\r\n") // ssh may have made the terminal raw
			}
			_ = r.Reply(false, nil)
		}
	}
}

// open starts a session as the user that the client logged in as.
func (s *server) open(ctx context.Context, verb, detail string, payload []byte) (client.Session, error) {
	s.opening <- struct{}{}
	defer func() { <-s.opening }()
	return s.Opener.OpenSession(ctx, client.SessionRequest{
		Device: s.Device, User: s.conn.User(), Verb: verb, Detail: detail, Payload: payload,
	})
}

// sentence words err for somebody who runs ssh, which has no --user.
func (s *server) sentence(err error) string {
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

// shared is a session that the first channel to need it opens for all.
type shared[T any] struct {
	mu      sync.Mutex
	attempt func() (T, error)
}

// get calls open unless an earlier call has succeeded or is under way.
func (s *shared[T]) get(open func() (T, error)) (T, error) {
	s.mu.Lock()
	if s.attempt == nil {
		s.attempt = sync.OnceValues(func() (T, error) {
			value, err := open()
			if err != nil {
				s.forget()
			}
			return value, err
		})
	}
	attempt := s.attempt
	s.mu.Unlock()
	return attempt()
}

// forget makes the next get open a new one.
func (s *shared[T]) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempt = nil
}
