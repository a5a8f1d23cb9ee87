package notify

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/mail"
	"slices"
	"strings"
	"time"
	"unicode"

	gomail "github.com/wneessen/go-mail"
	"go.yaml.in/yaml/v3"
	"golang.org/x/net/idna"
)

// mailer sends mail to a list of addresses.
type mailer struct {
	server *smtpServer
	to     []*mail.Address // each once
}

// letter is one mail, with an attachment where it has a filename.
type letter struct {
	id, subject, text     string
	date                  time.Time
	filename, contentType string
	content               []byte
	replyTo               *mail.Address // nil is none
	// thread is the same in all mails about one ticket, so that mail programs show them together.
	thread string
}

const (
	maxMailText = 32 << 10
	// mailTimeout bounds a whole conversation with the server. Each step has its own limit.
	mailTimeout = time.Hour
)

func (p *parser) mailer(n *yaml.Node, server *smtpServer) *mailer {
	m := &mailer{server: server}
	for _, text := range p.texts(n) {
		list, err := mail.ParseAddressList(text)
		if err != nil || len(list) == 0 {
			p.fail(n.Line, "expected mail addresses, such as [ann@example.com, bob@example.com]")
		}
		for _, to := range list {
			to = withASCIIDomain(to)
			if !slices.ContainsFunc(m.to, func(a *mail.Address) bool { return strings.EqualFold(a.Address, to.Address) }) {
				m.to = append(m.to, to)
			}
		}
	}
	if server == nil {
		p.fail(n.Line, `mail needs a server; add "smtp: {server: mail.example.com:587, from: warren@example.com}" to the file`)
	}
	return m
}

// withASCIIDomain writes an international domain in Punycode (RFC 5890), which every mail server takes.
// A domain that has no such form stays as it is.
func withASCIIDomain(a *mail.Address) *mail.Address {
	at := strings.LastIndex(a.Address, "@") + 1
	domain, err := idna.Lookup.ToASCII(a.Address[at:])
	if err != nil || isASCII(a.Address[at:]) {
		return a
	}
	return &mail.Address{Name: a.Name, Address: a.Address[:at] + domain}
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
}

func (m *mailer) addresses() []string {
	var out []string
	for _, to := range m.to {
		out = append(out, to.Address)
	}
	return out
}

func (m *mailer) send(ctx context.Context, msg *message) error {
	l := letter{id: msg.id, subject: msg.subject(), text: msg.text(maxMailText), date: time.Now().In(cmp.Or(msg.zone, time.UTC))}
	if msg.ticket != nil { // Gmail keeps mails in one thread only while their subject is the same
		l.thread = msg.ticket.GetId()
		l.subject = msg.ticketSubject("")
		l.text = msg.language.word(msg.ticket.heading) + "\n\n" + l.text
	}
	return m.mail(ctx, msg.among(m.addresses()), l)
}

// mail sends a letter to some of the addresses. Its header names them all.
func (m *mailer) mail(ctx context.Context, to []string, l letter) error {
	if len(to) == 0 {
		return nil
	}
	msg := gomail.NewMsg(gomail.WithNoDefaultUserAgent())
	msg.FromMailAddress(m.server.from)
	// An address beyond ASCII in the header would make a server without SMTPUTF8 refuse the mail for all.
	named := slices.DeleteFunc(slices.Clone(m.to), func(a *mail.Address) bool { return !isASCII(a.Address) && len(m.to) > 1 })
	msg.ToMailAddress(named...)
	if l.replyTo != nil {
		msg.ReplyToMailAddress(l.replyTo)
	}
	// A mail program would decode what a ticket's title has in the form of RFC 2047.
	msg.Subject(strings.ReplaceAll(oneLine(l.subject, 200), "=?", "= ?"))
	msg.SetDateWithValue(l.date)
	msg.SetMessageIDWithValue(l.id + "@" + m.server.domain())
	if l.thread != "" {
		root := "<" + l.thread + "@" + m.server.domain() + ">"
		msg.SetGenHeader(gomail.HeaderReferences, root)
		msg.SetGenHeader(gomail.HeaderInReplyTo, root)
	}
	msg.SetGenHeader("Auto-Submitted", "auto-generated")
	msg.SetBodyString(gomail.TypeTextPlain, l.text)
	if l.filename != "" {
		msg.AttachReadSeeker(l.filename, bytes.NewReader(l.content), gomail.WithFileContentType(gomail.ContentType(oneLine(l.contentType, 100))))
	}
	var body bytes.Buffer
	if _, err := msg.WriteTo(&body); err != nil {
		return fmt.Errorf("write the mail: %w", err)
	}
	return m.server.submit(ctx, to, body.Bytes())
}
