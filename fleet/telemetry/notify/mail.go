package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"net/smtp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// mailer sends mail to a list of addresses.
type mailer struct {
	server *smtpServer
	to     []*mail.Address
}

type smtpServer struct {
	host, port         string
	from               *mail.Address
	username, password string
	tls                string         // "starttls", "implicit" or "none"
	roots              *x509.CertPool // nil is the system's
}

// letter is one mail, with an attachment where it has a filename.
type letter struct {
	id, subject, text     string
	filename, contentType string
	content               []byte
}

// errSomeRecipients is a delivery that is not tried again, since the others have the mail.
var errSomeRecipients = errors.New("delivered to some recipients only")

const maxMailText = 32 << 10

// smtp is nil for a key that was left out.
func (p *parser) smtp(n *yaml.Node) *smtpServer {
	if n == nil {
		return nil
	}
	f := p.fields(n, "server", "from", "username", "password", "tls", "ca")
	s := &smtpServer{username: p.text(f["username"]), password: p.secret(f["password"]), tls: p.text(f["tls"])}
	server, from := p.require(n, f, "server"), p.require(n, f, "from")
	s.host, s.port, _ = net.SplitHostPort(p.text(server))
	_, err := strconv.ParseUint(s.port, 10, 16)
	if err != nil || s.host == "" || strings.ContainsAny(s.host, "/@ ") {
		p.fail(server.Line, "expected a host and a port, such as mail.example.com:587")
	}
	if s.from, err = mail.ParseAddress(p.text(from)); err != nil {
		p.fail(from.Line, "expected a mail address, such as warren@example.com")
	}
	if (s.username == "") != (s.password == "") {
		p.fail(n.Line, "give both username and password, or neither")
	}
	if ca := f["ca"]; ca != nil {
		s.roots = x509.NewCertPool()
		if !s.roots.AppendCertsFromPEM([]byte(p.text(ca))) || strings.Contains(ca.Value, "PRIVATE KEY") {
			p.fail(ca.Line, "expected the text of a certificate in PEM form, without its key")
		}
	}
	local := slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, s.host)
	switch {
	case s.tls == "" && s.port == "465":
		s.tls = "implicit"
	case s.tls == "" && local:
		s.tls = "none"
	case s.tls == "":
		s.tls = "starttls"
	case !slices.Contains([]string{"starttls", "implicit", "none"}, s.tls):
		p.fail(f["tls"].Line, "tls is starttls, implicit or none")
	case s.tls == "none" && s.password != "" && !local:
		p.fail(f["tls"].Line, "a password is never sent unencrypted; use starttls or implicit")
	}
	return s
}

func (p *parser) mailer(n *yaml.Node, server *smtpServer) *mailer {
	m := &mailer{server: server}
	for _, text := range p.texts(n) {
		to, err := mail.ParseAddressList(text)
		if err != nil || len(to) == 0 {
			p.fail(n.Line, "expected mail addresses, such as [ann@example.com, bob@example.com]")
		}
		m.to = append(m.to, to...)
	}
	if server == nil {
		p.fail(n.Line, `mail needs a server; add "smtp: {server: mail.example.com:587, from: warren@example.com}" to the file`)
	}
	return m
}

func (m *mailer) send(ctx context.Context, msg *message) error {
	return m.mail(ctx, letter{id: msg.id, subject: msg.subject(), text: msg.text(maxMailText)})
}

func (m *mailer) mail(ctx context.Context, l letter) error {
	refused, err := m.submit(ctx, m.compose(l))
	switch {
	case err != nil:
		return scrub(cmp.Or(ctx.Err(), err), m.server.password)
	case len(refused) > 0:
		return fmt.Errorf("%w: %w", errSomeRecipients, scrub(errors.Join(refused...), m.server.password))
	}
	return nil
}

// submit hands a mail to the server for every recipient that it accepts.
func (m *mailer) submit(ctx context.Context, body []byte) (refused []error, err error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(m.server.host, m.server.port))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c, err := m.server.greet(conn)
	if err != nil {
		return nil, err
	}
	if err := c.Mail(m.server.from.Address); err != nil {
		return nil, fmt.Errorf("sender %s: %w", m.server.from.Address, err)
	}
	for _, to := range m.to {
		if err := c.Rcpt(to.Address); err != nil {
			refused = append(refused, fmt.Errorf("recipient %s: %w", to.Address, err))
		}
	}
	if len(refused) == len(m.to) {
		return nil, errors.Join(refused...)
	}
	w, err := c.Data()
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(body); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	_ = c.Quit() // the server has accepted the mail
	return refused, nil
}

func (s *smtpServer) domain() string {
	return s.from.Address[strings.LastIndex(s.from.Address, "@")+1:]
}

// greet encrypts the connection and logs in.
func (s *smtpServer) greet(conn net.Conn) (*smtp.Client, error) {
	config := &tls.Config{ServerName: s.host, RootCAs: s.roots}
	if s.tls == "implicit" {
		conn = tls.Client(conn, config)
	}
	c, err := smtp.NewClient(conn, s.host)
	if err != nil {
		return nil, err
	}
	if err := c.Hello(s.domain()); err != nil {
		return nil, err
	}
	if s.tls == "starttls" {
		if ok, _ := c.Extension("STARTTLS"); !ok {
			return nil, fmt.Errorf(`%s does not offer STARTTLS; to send unencrypted, set "tls: none"`, s.host)
		}
		if err := c.StartTLS(config); err != nil {
			return nil, err
		}
	}
	if s.username == "" {
		return c, nil
	}
	auth := smtp.PlainAuth("", s.username, s.password, s.host)
	if _, offered := c.Extension("AUTH"); !strings.Contains(offered, "PLAIN") && strings.Contains(offered, "LOGIN") {
		auth = &loginAuth{[]string{s.username, s.password}}
	}
	if err := c.Auth(auth); err != nil {
		return nil, fmt.Errorf("log in to %s: %w", s.host, err)
	}
	return c, nil
}

// loginAuth is AUTH LOGIN, which Exchange offers in place of PLAIN.
type loginAuth struct{ answers []string }

func (*loginAuth) Start(*smtp.ServerInfo) (string, []byte, error) { return "LOGIN", nil, nil }

func (a *loginAuth) Next(_ []byte, more bool) ([]byte, error) {
	if !more {
		return nil, nil
	}
	if len(a.answers) == 0 {
		return nil, errors.New("the server asks for more than a username and a password")
	}
	answer := a.answers[0]
	a.answers = a.answers[1:]
	return []byte(answer), nil
}

// compose writes a letter as RFC 5322 and MIME have it.
func (m *mailer) compose(l letter) []byte {
	// Neither quoted-printable nor base64 text can contain "=_".
	const boundary = "=_warren"
	var b bytes.Buffer
	header := func(name, value string) { fmt.Fprintf(&b, "%s: %s\r\n", name, value) }
	var to []string
	for _, address := range m.to {
		to = append(to, address.String())
	}
	header("From", m.server.from.String())
	header("To", strings.Join(to, ",\r\n "))
	header("Subject", mime.QEncoding.Encode("utf-8", oneLine(l.subject, 200)))
	header("Date", time.Now().Format(time.RFC1123Z))
	header("Message-ID", "<"+l.id+"@"+m.server.domain()+">")
	header("Auto-Submitted", "auto-generated")
	header("MIME-Version", "1.0")
	if l.filename != "" {
		header("Content-Type", `multipart/mixed; boundary="`+boundary+`"`)
		b.WriteString("\r\n--" + boundary + "\r\n")
	}
	header("Content-Type", "text/plain; charset=utf-8")
	header("Content-Transfer-Encoding", "quoted-printable")
	b.WriteString("\r\n")
	text := quotedprintable.NewWriter(&b)
	fmt.Fprint(text, l.text)
	text.Close()
	if l.filename != "" {
		b.WriteString("\r\n--" + boundary + "\r\n")
		header("Content-Type", oneLine(l.contentType, 100))
		header("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": l.filename}))
		header("Content-Transfer-Encoding", "base64")
		for line := range slices.Chunk(l.content, 57) {
			b.WriteString("\r\n" + base64.StdEncoding.EncodeToString(line))
		}
		b.WriteString("\r\n--" + boundary + "--\r\n")
	}
	return b.Bytes()
}
