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
	// customer is the code of the customer in whose own file it stands, or empty.
	customer string
	routes   []route
	// zone is the time zone of the receiver's messages; nil is UTC.
	zone     *time.Location
	timeout  time.Duration // of one attempt
	language language
	console  consoleURL
	// getsTickets is set if it gets tickets in place of alerts. Unless it is a webhook, it gets nothing
	// that happened before ticketsSince.
	getsTickets  bool
	ticketsSince time.Time
	// setup is a digest of its keys and of its mail server's, and destination one of those of its keys
	// that a rename does not change.
	setup, destination string
	sender
}

// sender delivers messages to one destination. It is safe for concurrent use,
// returns when ctx ends, and its errors hold no secret. One with several recipients
// leaves out those that the message skips, and returns a partial if only some got it.
type sender interface {
	send(ctx context.Context, m *message) error
}

// sendTimeout bounds a request over HTTP, and a test notification. A server that is
// given up on may act all the same, and then gets the message twice.
const sendTimeout = 30 * time.Second

func (r *receiver) attempt(ctx context.Context, m *message) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	return r.send(ctx, m)
}

func (p *parser) receiver(n *yaml.Node, server *smtpServer) *receiver {
	f := p.fields(n, "name", "webhook", "mail", "teams", "url", "desk", "token", "language", "tickets", receivers.TicketsSince, "console")
	name := p.require(n, f, "name")
	r := &receiver{name: p.text(name), timeout: sendTimeout}
	if !plainWord.MatchString(r.name) {
		p.fail(name.Line, "a receiver's name is up to 63 letters, digits, spaces, dots, dashes and underscores")
	}
	if r.language = language(p.text(f["language"])); f["language"] != nil && r.language != german && r.language != "en" {
		p.fail(f["language"].Line, "language is en or de")
	}
	r.console = p.console(f["console"])
	kinds := slices.DeleteFunc([]string{"webhook", "mail", "teams", "url", "desk"}, func(kind string) bool { return f[kind] == nil })
	if len(kinds) != 1 {
		p.fail(n.Line, "a receiver needs exactly one of webhook, mail, teams and url, or desk")
		return r
	}
	r.kind = kinds[0]
	if f["token"] != nil && r.kind != "webhook" {
		p.fail(f["token"].Line, "only a webhook takes a token")
	}
	if f["tickets"] != nil {
		p.wantTrue(f["tickets"])
		r.getsTickets = true
		r.ticketsSince = p.ticketsSince(f[receivers.TicketsSince])
	}
	value := f[r.kind]
	switch r.kind {
	case "webhook":
		e := p.endpoint(value)
		e.token = strings.TrimSpace(p.secret(f["token"]))
		r.sender = webhook{e}
		if r.getsTickets {
			r.sender = ticketHook{e, r.console}
		}
	case "desk":
		p.wantTrue(value)
		r.sender = desk{p.known.desk}
		if r.getsTickets {
			p.fail(f["tickets"].Line, `the desk has the tickets already; give "tickets" to a mail, chat or webhook receiver`)
		}
		if r.console != "" {
			p.warn("receiver %q opens tickets and sends no messages, so its console is not used", r.name)
		}
	case "teams":
		r.sender = teams{p.endpoint(value)}
	case "mail":
		r.sender = p.mailer(value, server)
		r.timeout = mailTimeout
	default:
		r.kind, r.sender = p.chat(value)
		r.timeout = chatTimeout
	}

	r.destination = p.digestKeys(n, "name", receivers.TicketsSince)
	r.setup = p.digestKeys(n)
	if r.kind == "mail" && server != nil {
		r.setup = digest(r.setup, server.setup)
	}
	return r
}

// digestKeys changes with the keys and values of a mapping, but not with their order or comments.
func (p *parser) digestKeys(n *yaml.Node, ignored ...string) string {
	if len(p.result.GetErrors()) > 0 { // it may have any number of keys
		return ""
	}
	fields := receivers.Fields(n)
	for _, key := range ignored {
		delete(fields, key)
	}
	return digest(fmt.Sprint(fields))
}

// opensTickets reports whether the receiver is the help desk. A silence holds back only the start of an
// alert that fires under it. An end that the desk missed would leave the ticket open. So could a start that
// is dropped from the backlog, since a failed attempt may have opened the ticket.
func (r *receiver) opensTickets() bool { return r.kind == "desk" }

// ticketsSince reads the time that the machine which signed the file has put there. An older
// version puts none, and the time of the file then stands in.
func (p *parser) ticketsSince(n *yaml.Node) time.Time {
	if n == nil {
		return p.known.stored
	}

	since, err := time.Parse(time.RFC3339, p.text(n))
	if err != nil {
		p.fail(n.Line, "warren sets %s itself; remove the line", receivers.TicketsSince)
	}
	return since
}
