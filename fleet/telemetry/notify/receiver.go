package notify

import (
	"context"
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// receiver is a named destination, with the routes that lead to it.
type receiver struct {
	name, kind string
	routes     []route
	sender
}

// sender delivers messages to one destination. It is safe for concurrent use,
// returns when ctx ends, and its errors hold no secret.
type sender interface {
	send(ctx context.Context, m *message) error
}

// sendTimeout bounds one attempt.
const sendTimeout = 10 * time.Second

func (r *receiver) attempt(ctx context.Context, m *message) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return r.send(ctx, m)
}

func (p *parser) receiver(n *yaml.Node, server *smtpServer) *receiver {
	f := p.fields(n, "name", "webhook", "mail", "teams", "url", "token")
	name := p.require(n, f, "name")
	r := &receiver{name: p.text(name)}
	if !plainWord.MatchString(r.name) {
		p.fail(name.Line, "a receiver's name is up to 63 letters, digits, spaces, dots, dashes and underscores")
	}
	kinds := slices.DeleteFunc([]string{"webhook", "mail", "teams", "url"}, func(kind string) bool { return f[kind] == nil })
	if len(kinds) != 1 {
		p.fail(n.Line, "a receiver needs exactly one of webhook, mail, teams and url")
		return r
	}
	r.kind = kinds[0]
	if f["token"] != nil && r.kind != "webhook" {
		p.fail(f["token"].Line, "only a webhook takes a token")
	}
	switch value := f[r.kind]; r.kind {
	case "webhook":
		e := p.endpoint(value)
		e.token = strings.TrimSpace(p.secret(f["token"]))
		r.sender = webhook{e}
	case "teams":
		r.sender = teams{p.endpoint(value)}
	case "mail":
		r.sender = p.mailer(value, server)
	default:
		c := p.chat(value)
		r.kind, r.sender = c.scheme, c
	}
	return r
}

// scrub turns the error of a delivery into one that anybody may read.
func scrub(err error, secrets ...string) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("timed out waiting for an answer")
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	var pairs []string
	for _, s := range slices.SortedFunc(slices.Values(secrets), func(a, b string) int { return len(b) - len(a) }) {
		if s != "" {
			pairs = append(pairs, s, hidden, url.QueryEscape(s), hidden)
		}
	}
	return errors.New(oneLine(strings.NewReplacer(pairs...).Replace(err.Error()), 300))
}
