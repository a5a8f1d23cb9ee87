package notify

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nicholas-fedor/shoutrrr/pkg/router"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/discord"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/matrix"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/slack"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/email/smtp"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ifttt"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/pushbullet"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"
	"go.yaml.in/yaml/v3"

	"warren/internal/destination"
	"warren/programs/telemetry/internal/outbound"
)

// chat sends plain text to a chat or push service, named by a shoutrrr URL.
type chat struct {
	url, scheme string
	recipients  []string // see recipientsOf
	// calls bounds those into shoutrrr, which cannot be cancelled and are left
	// behind when they take too long.
	calls chan struct{}
}

const (
	// maxChatText, with a subject, fits Discord's 2,000 characters.
	maxChatText = 1700
	// chatTimeout outlasts the five minutes for which shoutrrr's Discord client tries
	// again by itself: a call that is left behind may still deliver.
	chatTimeout = 6 * time.Minute
)

var (
	massMention = regexp.MustCompile(`(?i)@(everyone|here|channel|all|room)\b`)
	urlWord     = regexp.MustCompile(`[\pL\pN]{4,}`)
)

// chat reads a service's URL. Matrix, Slack and Telegram have senders of their own.
func (p *parser) chat(n *yaml.Node) (kind string, to sender) {
	c := &chat{url: strings.TrimSpace(p.secret(n)), calls: make(chan struct{}, 16)}
	var services router.ServiceRouter
	known := slices.DeleteFunc(services.ListServices(), func(s string) bool { return s == "logger" })
	slices.Sort(known)
	scheme, u, err := services.ExtractServiceName(c.url)
	switch {
	case err != nil:
		p.fail(n.Line, "not a valid URL; special characters in a password need percent-encoding")
	case scheme == "http" || scheme == "https":
		p.fail(n.Line, `"url" takes a service's URL, such as ntfy://ntfy.sh/TOPIC; for an HTTP address use "webhook"`)
	case !slices.Contains(known, scheme):
		p.fail(n.Line, "unknown service; the URL must start with one of %s", strings.Join(known, ", "))
	default:
		c.scheme = scheme
		p.secrets[n] = u.Scheme + "://" + hidden
		err := c.guarded(func() (err error) {
			to, err = c.sender(u)
			return err
		})
		if err = cmp.Or(destination.CheckHost(u.Hostname()), err); err != nil {
			p.fail(n.Line, "not a valid %s URL: %v", scheme, err)
		}
	}
	return c.scheme, to
}

func (c *chat) sender(u *url.URL) (sender, error) {
	if c.scheme == matrix.Scheme { // opening it would log in
		config := new(matrix.Config)
		return &matrixRooms{config: config}, config.SetURL(u)
	}
	service, err := c.open()
	if err != nil {
		return nil, err
	}
	switch s := service.(type) {
	case *slack.Service:
		return newSlack(s.Config), nil
	case *telegram.Service:
		return newTelegram(s.Config), nil
	}
	if list := recipientsOf(service); list != nil {
		c.recipients = *list
	}
	return c, nil
}

// open does what the router's Locate does, but keeps the reason of a failure.
func (c *chat) open() (types.Service, error) {
	u, err := url.Parse(c.url)
	if err != nil {
		return nil, err
	}
	service, err := new(router.ServiceRouter).NewService(c.scheme)
	if err != nil {
		return nil, err
	}
	if custom, ok := service.(types.CustomURLService); ok && u.Scheme != c.scheme {
		if u, err = custom.GetConfigURLFromCustom(u); err != nil {
			return nil, err
		}
	}
	if err := service.Initialize(u, nil); err != nil {
		return nil, err
	}
	if s, ok := service.(*ntfy.Service); ok && !s.Config.DisableTLSVerification {
		client := newClient()
		client.Transport = outbound.ReportBusy{Next: client.Transport}
		s.SetHTTPClient(client) // its own ignores proxies and never closes a connection
	}
	return service, nil
}

// guarded calls into shoutrrr, which panics on some incomplete URLs and quotes
// URLs in its errors. Any part of one may be a token, the host included.
func (c *chat) guarded(call func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("a part of the URL is missing")
		}
	}()
	_, rest, _ := strings.Cut(c.url, ":")
	plain, _ := url.PathUnescape(rest)
	secrets := urlWord.FindAllString(rest+" "+plain, -1)
	if u, err := url.Parse(c.url); err == nil {
		password, _ := u.User.Password()
		secrets = append(secrets, password)
	}
	return scrub(call(), slices.DeleteFunc(secrets, func(s string) bool { return s == c.scheme })...)
}

// chatText is the message with nothing left in it by which a device could call a whole channel.
func chatText(m *message) string {
	if m.ticket != nil {
		m = m.withoutMarkup()
	}
	return massMention.ReplaceAllString(m.subject()+"\n\n"+m.text(maxChatText), "@\u200b$1")
}

// placeLink sets a service up to carry the message's link, and returns the text to send.
func placeLink(service types.Service, m *message) string {
	if m.console == "" {
		return chatText(m)
	}
	switch s := service.(type) {
	case *ntfy.Service:
		if s.Config.Click == "" {
			s.Config.Click = m.link()
			return chatText(m.withoutLinks())
		}
	case *discord.Service:
		// When shoutrrr v0.13.2 splits more than ten lines, the later ones overwrite the first.
		s.Config.SplitLines = false
	}
	return chatText(m)
}

// recipientsOf is the list of a service that sends to each of its recipients in
// turn, or nil.
func recipientsOf(service types.Service) *[]string {
	switch s := service.(type) {
	case *ifttt.Service:
		return &s.Config.Events
	case *pushbullet.Service:
		return &s.Config.Targets
	case *smtp.Service:
		return &s.Config.ToAddresses
	}
	return nil
}

func (c *chat) send(ctx context.Context, m *message) error {
	if len(c.recipients) == 0 {
		return c.sendTo(ctx, "", m)
	}
	return m.toEach("recipient", c.recipients, func(recipient string) error { return c.sendTo(ctx, recipient, m) })
}

func (c *chat) sendTo(ctx context.Context, recipient string, m *message) error {
	select {
	case c.calls <- struct{}{}:
	default:
		return errors.New("earlier requests are still waiting for an answer")
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-c.calls }()
		done <- c.guarded(func() error {
			service, err := c.open()
			if err != nil {
				return err
			}
			if list := recipientsOf(service); list != nil {
				*list = []string{recipient}
			}
			text := placeLink(service, m)
			return service.Send(text, &types.Params{})
		})
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return scrub(ctx.Err())
	}
}
