package notify

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wneessen/go-mail/smtp"
	"go.yaml.in/yaml/v3"
)

// smtpServer is the server that takes all mail.
type smtpServer struct {
	host, port         string
	from               *mail.Address
	username, password string
	oauth              *oauthClient   // nil is none
	tls                string         // "starttls", "implicit" or "none"
	roots              *x509.CertPool // nil is the system's
	dial               func(ctx context.Context, network, address string) (net.Conn, error)
	// replyTo, which may be nil, and footer are for the mail to the requesters of tickets.
	replyTo *mail.Address
	footer  string
	// setup is a digest of the section's keys.
	setup string
}

// The timeouts of RFC 5321, section 4.5.3.2. The last is long because a server that
// has the whole mail delivers it, whether or not the client waits for its answer.
const (
	commandTimeout   = 5 * time.Minute
	dataStartTimeout = 2 * time.Minute
	dataBlockTimeout = 3 * time.Minute
	dataEndTimeout   = 10 * time.Minute
)

const (
	quitTimeout = 2 * time.Second
	dataBlock   = 64 << 10
)

// smtp is nil for a key that was left out.
func (p *parser) smtp(n *yaml.Node) *smtpServer {
	if n == nil {
		return nil
	}
	f := p.fields(n, "server", "from", "username", "password", "oauth2", "tls", "ca", "reply_to", "footer")
	s := &smtpServer{
		username: p.text(f["username"]), password: p.secret(f["password"]), oauth: p.oauth(f["oauth2"]),
		tls: p.text(f["tls"]), dial: (&net.Dialer{Timeout: sendTimeout}).DialContext,
		footer: strings.TrimSpace(p.text(f["footer"])),
	}
	server := p.require(n, f, "server")
	from := p.require(n, f, "from")
	s.host, s.port, _ = net.SplitHostPort(p.text(server))
	_, err := strconv.ParseUint(s.port, 10, 16)
	if err != nil || s.host == "" || strings.ContainsAny(s.host, "/@ ") {
		p.fail(server.Line, "expected a host and a port, such as mail.example.com:587")
	}
	if s.from, err = parseAddress(p.text(from)); err != nil {
		p.fail(from.Line, "expected a mail address, such as warren@example.com")
	} else if s.oauth != nil && s.username == "" {
		s.username = s.from.Address
	}
	if replyTo := f["reply_to"]; replyTo != nil {
		if s.replyTo, err = parseAddress(p.text(replyTo)); err != nil {
			p.fail(replyTo.Line, "expected one mail address, such as help@example.com")
		}
	}
	switch {
	case s.oauth != nil && s.password != "":
		p.fail(f["password"].Line, "give either a password or oauth2, not both")
	case s.oauth == nil && (s.username == "") != (s.password == ""):
		p.fail(n.Line, "give both username and password, or neither")
	}
	if ca := f["ca"]; ca != nil {
		s.roots = x509.NewCertPool()
		if !s.roots.AppendCertsFromPEM([]byte(p.text(ca))) || strings.Contains(ca.Value, "PRIVATE KEY") {
			p.fail(ca.Line, "expected the text of a certificate in PEM form, without its key")
		}
	}
	switch {
	case s.tls == "" && s.port == "465":
		s.tls = "implicit"
	case s.tls == "" && isLocal(s.host):
		s.tls = "none"
	case s.tls == "":
		s.tls = "starttls"
	case !slices.Contains([]string{"starttls", "implicit", "none"}, s.tls):
		p.fail(f["tls"].Line, "tls is starttls, implicit or none")
	case s.tls == "none" && s.username != "" && !isLocal(s.host):
		p.fail(f["tls"].Line, "a password or token is never sent unencrypted; use starttls or implicit")
	}
	s.setup = p.digestKeys(n)
	return s
}

func parseAddress(text string) (*mail.Address, error) {
	a, err := mail.ParseAddress(text)
	if err != nil {
		return nil, err
	}
	return withASCIIDomain(a), nil
}

func isLocal(host string) bool {
	return slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, host)
}

func (s *smtpServer) domain() string {
	return s.from.Address[strings.LastIndex(s.from.Address, "@")+1:]
}

// submit hands a mail to the server for every recipient that it accepts.
func (s *smtpServer) submit(ctx context.Context, to []string, body []byte) error {
	secret := s.password
	if s.oauth != nil {
		var err error
		if secret, err = s.oauth.token(ctx); err != nil {
			return err
		}
	}
	refused, err := s.converse(ctx, secret, to, body)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		return scrub(err, secret)
	}
	for recipient, err := range refused {
		refused[recipient] = scrub(err, secret)
	}
	return refused.outOf(len(to))
}

// converse uses go-mail's SMTP client command by command: its Send gives up on all
// recipients when one is refused, and has one timeout for everything.
func (s *smtpServer) converse(ctx context.Context, secret string, to []string, body []byte) (partial, error) {
	conn, err := s.dial(ctx, "tcp", net.JoinHostPort(s.host, s.port))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	allow := func(d time.Duration) { _ = conn.SetDeadline(time.Now().Add(d)) } // the next read fails too
	path := func(address string) string { return (&mail.Address{Address: address}).String() }

	c, err := s.greet(conn, secret, allow)
	if err != nil {
		return nil, err
	}
	allow(commandTimeout)
	if err := c.Mail(path(s.from.Address)); err != nil {
		return nil, fmt.Errorf("sender %s: %w", s.from.Address, err)
	}
	refused := partial{}
	takesUTF8, _ := c.Extension("SMTPUTF8")
	for _, recipient := range to {
		if !takesUTF8 && !isASCII(recipient) {
			refused[recipient] = &failure{reason: fmt.Sprintf("recipient %s: the mail server takes only addresses in ASCII", recipient), permanent: true}
			continue
		}
		allow(commandTimeout)
		err := c.Rcpt(path(recipient))
		if reply, ok := errors.AsType[*textproto.Error](err); ok {
			refused[recipient] = &failure{reason: fmt.Sprintf("recipient %s: %v", recipient, err), permanent: reply.Code >= 500}
		} else if err != nil {
			return nil, err
		}
	}
	if len(refused) < len(to) {
		if err := writeData(c, body, allow); err != nil {
			return nil, err
		}
	}
	allow(quitTimeout)
	_ = c.Quit() // the outcome is known
	return refused, nil
}

func writeData(c *smtp.Client, body []byte, allow func(time.Duration)) error {
	allow(dataStartTimeout)
	w, err := c.Data()
	if err != nil {
		return err
	}
	for block := range slices.Chunk(body, dataBlock) {
		allow(dataBlockTimeout)
		if _, err := w.Write(block); err != nil {
			return err
		}
	}
	allow(dataEndTimeout)
	return w.Close()
}

// greet encrypts the connection and logs in, with a password or an access token.
func (s *smtpServer) greet(conn net.Conn, secret string, allow func(time.Duration)) (*smtp.Client, error) {
	config := &tls.Config{ServerName: s.host, RootCAs: s.roots}
	if s.tls == "implicit" {
		conn = tls.Client(conn, config)
	}
	allow(commandTimeout)
	c, err := smtp.NewClient(conn, s.host)
	if err != nil {
		return nil, err
	}
	allow(commandTimeout)
	if err := c.Hello(s.domain()); err != nil {
		return nil, err
	}
	if s.tls == "starttls" {
		if ok, _ := c.Extension("STARTTLS"); !ok {
			return nil, fmt.Errorf(`%s does not offer STARTTLS; to send unencrypted, set "tls: none"`, s.host)
		}
		allow(commandTimeout)
		if err := c.StartTLS(config); err != nil {
			return nil, err
		}
	}
	if s.username == "" {
		return c, nil
	}
	auth := smtp.PlainAuth("", s.username, secret, s.host, false)
	_, offered := c.Extension("AUTH")
	switch {
	case s.oauth != nil:
		auth = smtp.XOAuth2Auth(s.username, secret)
	case !strings.Contains(offered, "PLAIN") && strings.Contains(offered, "LOGIN"): // as Exchange does
		auth = smtp.LoginAuth(s.username, secret, s.host, false)
	}
	allow(commandTimeout)
	if err := c.Auth(auth); err != nil {
		if s.oauth != nil {
			s.oauth.forget()
		} else if strings.Contains(offered, "XOAUTH2") {
			err = fmt.Errorf(`%w; if it takes no passwords, set "oauth2" under "smtp"`, err)
		}
		return nil, fmt.Errorf("log in to %s: %w", s.host, err)
	}
	return c, nil
}
