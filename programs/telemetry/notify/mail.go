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
	to     []*mail.Address // without duplicates
}

// letter is one mail. It has an attachment if filename is set.
type letter struct {
	id, subject, text     string
	date                  time.Time
	filename, contentType string
	content               []byte
	replyTo               *mail.Address // may be nil
	// threadID is the same in all mails about one ticket, so that mail programs show them together.
	threadID string
}

const (
	maxMailText = 32 << 10
	// mailTimeout limits a whole SMTP session. Each step also has its own timeout.
	mailTimeout = time.Hour
)

func (p *parser) parseMailer(n *yaml.Node, server *smtpServer) *mailer {
	m := &mailer{server: server}
	for _, text := range p.parseStrings(n) {
		list, err := mail.ParseAddressList(text)
		if err != nil || len(list) == 0 {
			p.addError(n.Line, "expected mail addresses, such as [ann@example.com, bob@example.com]")
		}
		for _, to := range list {
			to = withASCIIDomain(to)
			if !slices.ContainsFunc(m.to, func(a *mail.Address) bool { return strings.EqualFold(a.Address, to.Address) }) {
				m.to = append(m.to, to)
			}
		}
	}

	if server == nil {
		p.addError(n.Line, `mail needs a server; add "smtp: {server: mail.example.com:587, from: warren@example.com}" to the file`)
	}
	return m
}

// withASCIIDomain returns the address with an international domain in Punycode (RFC 5890), which
// every mail server accepts. A domain that cannot be converted stays as it is.
func withASCIIDomain(a *mail.Address) *mail.Address {
	domainStart := strings.LastIndex(a.Address, "@") + 1
	domain, err := idna.Lookup.ToASCII(a.Address[domainStart:])
	if err != nil || isASCII(a.Address[domainStart:]) {
		return a
	}
	return &mail.Address{Name: a.Name, Address: a.Address[:domainStart] + domain}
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
	l := letter{id: msg.id, subject: msg.subjectLine(), text: msg.formatBody(maxMailText), date: time.Now().In(cmp.Or(msg.zone, time.UTC))}
	// Gmail keeps mails in one thread only if their subject stays the same, so a ticket's heading
	// goes into the text.
	if msg.ticket != nil {
		l.threadID = msg.ticket.GetId()
		l.subject = msg.ticketSubject("")
		l.text = msg.language.translate(msg.ticket.heading) + "\n\n" + l.text
	}
	return m.sendLetter(ctx, msg.filterRecipients(m.addresses()), l)
}

// sendLetter sends a letter to the given recipients, who may be only some of the mailer's
// addresses. The To header still lists the other addresses.
func (m *mailer) sendLetter(ctx context.Context, recipients []string, l letter) error {
	if len(recipients) == 0 {
		return nil
	}

	msg := gomail.NewMsg(gomail.WithNoDefaultUserAgent())
	msg.FromMailAddress(m.server.from)
	// A non-ASCII address in the header would make a server without SMTPUTF8 refuse the mail for
	// all recipients.
	headerTo := slices.DeleteFunc(slices.Clone(m.to), func(a *mail.Address) bool { return !isASCII(a.Address) && len(m.to) > 1 })
	msg.ToMailAddress(headerTo...)
	if l.replyTo != nil {
		msg.ReplyToMailAddress(l.replyTo)
	}

	// Break any "=?" in a ticket's title, which a mail program would decode as an RFC 2047 word.
	msg.Subject(strings.ReplaceAll(oneLine(l.subject, 200), "=?", "= ?"))
	msg.SetDateWithValue(l.date)
	msg.SetMessageIDWithValue(l.id + "@" + m.server.senderDomain())
	if l.threadID != "" {
		root := "<" + l.threadID + "@" + m.server.senderDomain() + ">"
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
	return m.server.submitMail(ctx, recipients, body.Bytes())
}
