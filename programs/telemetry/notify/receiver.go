package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"warren/fleet/receivers"
)

// receiver is a named destination, with the routes that lead to it.
type receiver struct {
	name, kind string
	// customer is the code of the customer whose own file defines the receiver. It is empty for a
	// receiver in the mesh's file.
	customer string
	routes   []route
	// zone is the time zone of the receiver's messages; nil means UTC.
	zone     *time.Location
	timeout  time.Duration // of one attempt
	language language
	console  consoleURL
	// getsTickets is true if the receiver gets tickets instead of alerts. Unless it is a webhook,
	// it gets no events from before ticketsSince.
	getsTickets  bool
	ticketsSince time.Time
	// setupDigest changes with any setting of the receiver or of its mail server. destinationDigest
	// covers only those settings of the receiver that a rename leaves unchanged.
	setupDigest, destinationDigest string
	sender
}

// sender delivers messages to one destination. It is safe for concurrent use, returns when ctx
// ends, and returns no secrets in its errors. A sender with several recipients leaves out those
// that the message skips, and returns a partialFailure if it reached only some of the others.
type sender interface {
	send(ctx context.Context, m *message) error
}

// sendTimeout limits an HTTP request, and a test notification. A server may still act on a request
// that has timed out, and then gets the message twice.
const sendTimeout = 30 * time.Second

func (r *receiver) sendWithTimeout(ctx context.Context, m *message) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	return r.send(ctx, m)
}

func (p *parser) parseReceiver(n *yaml.Node, server *smtpServer) *receiver {
	f := p.parseMapping(n, "name", "webhook", "mail", "teams", "url", "desk", "token", "language", "tickets", receivers.TicketsSince, "console")
	name := p.requireField(n, f, "name")
	r := &receiver{name: p.parseString(name), timeout: sendTimeout}
	if !plainWord.MatchString(r.name) {
		p.addError(name.Line, "a receiver's name is up to 63 letters, digits, spaces, dots, dashes and underscores")
	}
	if r.language = language(p.parseString(f["language"])); f["language"] != nil && r.language != german && r.language != "en" {
		p.addError(f["language"].Line, "language is en or de")
	}
	r.console = p.parseConsole(f["console"])

	kinds := slices.DeleteFunc([]string{"webhook", "mail", "teams", "url", "desk"}, func(kind string) bool { return f[kind] == nil })
	if len(kinds) != 1 {
		p.addError(n.Line, "a receiver needs exactly one of webhook, mail, teams and url, or desk")
		return r
	}
	r.kind = kinds[0]

	if f["token"] != nil && r.kind != "webhook" {
		p.addError(f["token"].Line, "only a webhook takes a token")
	}
	if f["tickets"] != nil {
		p.requireTrue(f["tickets"])
		r.getsTickets = true
		r.ticketsSince = p.parseTicketsSince(f[receivers.TicketsSince])
	}

	value := f[r.kind]
	switch r.kind {
	case "webhook":
		e := p.parseEndpoint(value)
		e.token = strings.TrimSpace(p.parseSecret(f["token"]))
		r.sender = webhook{e}
		if r.getsTickets {
			r.sender = ticketHook{e, r.console}
		}
	case "desk":
		p.requireTrue(value)
		r.sender = deskSender{p.env.desk}
		if r.getsTickets {
			p.addError(f["tickets"].Line, `the desk has the tickets already; give "tickets" to a mail, chat or webhook receiver`)
		}
		if r.console != "" {
			p.addWarning("receiver %q opens tickets and sends no messages, so its console is not used", r.name)
		}
	case "teams":
		r.sender = teams{p.parseEndpoint(value)}
	case "mail":
		r.sender = p.parseMailer(value, server)
		r.timeout = mailTimeout
	default:
		r.kind, r.sender = p.parseChat(value)
		r.timeout = chatTimeout
	}

	r.destinationDigest = p.digestKeys(n, "name", receivers.TicketsSince)
	r.setupDigest = p.digestKeys(n)
	if r.kind == "mail" && server != nil {
		r.setupDigest = digest(r.setupDigest, server.setupDigest)
	}
	return r
}

// digestKeys returns a digest of a mapping's keys and values, except the ignored keys. Their order
// and any comments do not affect the digest.
func (p *parser) digestKeys(n *yaml.Node, ignored ...string) string {
	if len(p.result.GetErrors()) > 0 { // an invalid mapping may have any number of keys
		return ""
	}

	fields := receivers.Fields(n)
	for _, key := range ignored {
		delete(fields, key)
	}
	return digest(fmt.Sprint(fields))
}

// opensTickets reports whether the receiver is the help desk.
//
// For the help desk, a silence only holds back the start of an alert that fires during the silence.
// Nothing is dropped from its backlog. Dropping an end would leave the ticket open. So could
// dropping a start, because an attempt that seemed to fail may have opened the ticket.
func (r *receiver) opensTickets() bool { return r.kind == "desk" }

// parseTicketsSince parses the time from which a receiver gets tickets. The machine that signs the
// file writes that time. Older versions write none, and the time when the file was stored is then
// used instead.
func (p *parser) parseTicketsSince(n *yaml.Node) time.Time {
	if n == nil {
		return p.env.storedAt
	}

	since, err := time.Parse(time.RFC3339, p.parseString(n))
	if err != nil {
		p.addError(n.Line, "warren sets %s itself; remove the line", receivers.TicketsSince)
	}
	return since
}
