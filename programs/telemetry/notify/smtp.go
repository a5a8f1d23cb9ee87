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

// smtpServer is the server through which all mail is sent.
type smtpServer struct {
	host, port         string
	from               *mail.Address
	username, password string
	oauth              *oauthClient   // nil unless OAuth is used
	tlsMode            string         // "starttls", "implicit" or "none"
	roots              *x509.CertPool // nil means the system's roots
	dial               func(ctx context.Context, network, address string) (net.Conn, error)
	// replyTo and footer are used in mail to the requesters of tickets. replyTo may be nil.
	replyTo *mail.Address
	footer  string
	// setupDigest changes with any setting in the file's smtp section.
	setupDigest string
}

// These are the timeouts of RFC 5321, section 4.5.3.2. dataEndTimeout is long because a server that
// has received the whole mail delivers it, whether or not the client waits for the reply.
const (
	commandTimeout   = 5 * time.Minute
	dataStartTimeout = 2 * time.Minute
	dataBlockTimeout = 3 * time.Minute
	dataEndTimeout   = 10 * time.Minute
)

const (
	quitTimeout    = 2 * time.Second
	dataBlockBytes = 64 << 10
)

// parseSMTP parses the smtp section, or returns nil if it was left out.
func (p *parser) parseSMTP(n *yaml.Node) *smtpServer {
	if n == nil {
		return nil
	}

	f := p.parseMapping(n, "server", "from", "username", "password", "oauth2", "tls", "ca", "reply_to", "footer")
	s := &smtpServer{
		username: p.parseString(f["username"]), password: p.parseSecret(f["password"]), oauth: p.parseOAuth(f["oauth2"]),
		tlsMode: p.parseString(f["tls"]), dial: (&net.Dialer{Timeout: sendTimeout}).DialContext,
		footer: strings.TrimSpace(p.parseString(f["footer"])),
	}

	server := p.requireField(n, f, "server")
	from := p.requireField(n, f, "from")
	s.host, s.port, _ = net.SplitHostPort(p.parseString(server))
	_, err := strconv.ParseUint(s.port, 10, 16)
	if err != nil || s.host == "" || strings.ContainsAny(s.host, "/@ ") {
		p.addError(server.Line, "expected a host and a port, such as mail.example.com:587")
	}

	if s.from, err = parseAddress(p.parseString(from)); err != nil {
		p.addError(from.Line, "expected a mail address, such as warren@example.com")
	} else if s.oauth != nil && s.username == "" {
		s.username = s.from.Address
	}
	if replyTo := f["reply_to"]; replyTo != nil {
		if s.replyTo, err = parseAddress(p.parseString(replyTo)); err != nil {
			p.addError(replyTo.Line, "expected one mail address, such as help@example.com")
		}
	}

	switch {
	case s.oauth != nil && s.password != "":
		p.addError(f["password"].Line, "give either a password or oauth2, not both")
	case s.oauth == nil && (s.username == "") != (s.password == ""):
		p.addError(n.Line, "give both username and password, or neither")
	}

	if ca := f["ca"]; ca != nil {
		s.roots = x509.NewCertPool()
		if !s.roots.AppendCertsFromPEM([]byte(p.parseString(ca))) || strings.Contains(ca.Value, "PRIVATE KEY") {
			p.addError(ca.Line, "expected the text of a certificate in PEM form, without its key")
		}
	}

	// Choose a default for the TLS mode from the port and the host, or check the mode that was
	// given.
	switch {
	case s.tlsMode == "" && s.port == "465":
		s.tlsMode = "implicit"
	case s.tlsMode == "" && isLoopback(s.host):
		s.tlsMode = "none"
	case s.tlsMode == "":
		s.tlsMode = "starttls"
	case !slices.Contains([]string{"starttls", "implicit", "none"}, s.tlsMode):
		p.addError(f["tls"].Line, "tls is starttls, implicit or none")
	case s.tlsMode == "none" && s.username != "" && !isLoopback(s.host):
		p.addError(f["tls"].Line, "a password or token is never sent unencrypted; use starttls or implicit")
	}

	s.setupDigest = p.digestKeys(n)
	return s
}

func parseAddress(text string) (*mail.Address, error) {
	a, err := mail.ParseAddress(text)
	if err != nil {
		return nil, err
	}
	return withASCIIDomain(a), nil
}

func isLoopback(host string) bool {
	return slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, host)
}

func (s *smtpServer) senderDomain() string {
	return s.from.Address[strings.LastIndex(s.from.Address, "@")+1:]
}

// submitMail hands a mail to the server. If the server refuses some recipients, the others still
// get the mail, and the error is a partialFailure.
func (s *smtpServer) submitMail(ctx context.Context, to []string, body []byte) error {
	secret := s.password
	if s.oauth != nil {
		var err error
		if secret, err = s.oauth.accessToken(ctx); err != nil {
			return err
		}
	}

	refused, err := s.runSession(ctx, secret, to, body)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		return scrubError(err, secret)
	}

	for recipient, err := range refused {
		refused[recipient] = scrubError(err, secret)
	}
	return refused.overallError(len(to))
}

// runSession sends a mail over one connection, and returns the errors of the refused recipients. It
// drives go-mail's SMTP client command by command, because go-mail's Send gives up on all
// recipients when one is refused, and has a single timeout for all steps.
func (s *smtpServer) runSession(ctx context.Context, secret string, to []string, body []byte) (partialFailure, error) {
	conn, err := s.dial(ctx, "tcp", net.JoinHostPort(s.host, s.port))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	// If SetDeadline fails, the next read fails too.
	setTimeout := func(d time.Duration) { _ = conn.SetDeadline(time.Now().Add(d)) }
	smtpPath := func(address string) string { return (&mail.Address{Address: address}).String() }

	c, err := s.greetAndLogIn(conn, secret, setTimeout)
	if err != nil {
		return nil, err
	}
	setTimeout(commandTimeout)
	if err := c.Mail(smtpPath(s.from.Address)); err != nil {
		return nil, fmt.Errorf("sender %s: %w", s.from.Address, err)
	}

	refused := partialFailure{}
	supportsUTF8, _ := c.Extension("SMTPUTF8")
	for _, recipient := range to {
		if !supportsUTF8 && !isASCII(recipient) {
			refused[recipient] = &failure{reason: fmt.Sprintf("recipient %s: the mail server takes only addresses in ASCII", recipient), permanent: true}
			continue
		}
		setTimeout(commandTimeout)
		err := c.Rcpt(smtpPath(recipient))
		if reply, ok := errors.AsType[*textproto.Error](err); ok {
			refused[recipient] = &failure{reason: fmt.Sprintf("recipient %s: %v", recipient, err), permanent: reply.Code >= 500}
		} else if err != nil {
			return nil, err
		}
	}

	if len(refused) < len(to) {
		if err := writeData(c, body, setTimeout); err != nil {
			return nil, err
		}
	}

	setTimeout(quitTimeout)
	_ = c.Quit() // the outcome is already known
	return refused, nil
}

func writeData(c *smtp.Client, body []byte, setTimeout func(time.Duration)) error {
	setTimeout(dataStartTimeout)
	w, err := c.Data()
	if err != nil {
		return err
	}

	for block := range slices.Chunk(body, dataBlockBytes) {
		setTimeout(dataBlockTimeout)
		if _, err := w.Write(block); err != nil {
			return err
		}
	}

	setTimeout(dataEndTimeout)
	return w.Close()
}

// greetAndLogIn starts an SMTP session on conn, with TLS and a login if they are configured. secret
// is the password or the access token.
func (s *smtpServer) greetAndLogIn(conn net.Conn, secret string, setTimeout func(time.Duration)) (*smtp.Client, error) {
	config := &tls.Config{ServerName: s.host, RootCAs: s.roots}
	if s.tlsMode == "implicit" {
		conn = tls.Client(conn, config)
	}

	setTimeout(commandTimeout)
	c, err := smtp.NewClient(conn, s.host)
	if err != nil {
		return nil, err
	}
	setTimeout(commandTimeout)
	if err := c.Hello(s.senderDomain()); err != nil {
		return nil, err
	}

	if s.tlsMode == "starttls" {
		if ok, _ := c.Extension("STARTTLS"); !ok {
			return nil, fmt.Errorf(`%s does not offer STARTTLS; to send unencrypted, set "tls: none"`, s.host)
		}
		setTimeout(commandTimeout)
		if err := c.StartTLS(config); err != nil {
			return nil, err
		}
	}

	if s.username == "" {
		return c, nil
	}

	auth := smtp.PlainAuth("", s.username, secret, s.host, false)
	_, mechanisms := c.Extension("AUTH")
	switch {
	case s.oauth != nil:
		auth = smtp.XOAuth2Auth(s.username, secret)
	case !strings.Contains(mechanisms, "PLAIN") && strings.Contains(mechanisms, "LOGIN"):
		// Exchange offers LOGIN but not PLAIN.
		auth = smtp.LoginAuth(s.username, secret, s.host, false)
	}

	setTimeout(commandTimeout)
	if err := c.Auth(auth); err != nil {
		if s.oauth != nil {
			s.oauth.dropToken()
		} else if strings.Contains(mechanisms, "XOAUTH2") {
			err = fmt.Errorf(`%w; if it takes no passwords, set "oauth2" under "smtp"`, err)
		}
		return nil, fmt.Errorf("log in to %s: %w", s.host, err)
	}
	return c, nil
}
