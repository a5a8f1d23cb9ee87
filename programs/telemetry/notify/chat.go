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

// chat sends plain text to a chat or push service that is named by a URL of the shoutrrr library.
type chat struct {
	url, scheme string
	recipients  []string // see recipientsOf
	// callSlots limits the number of concurrent calls into shoutrrr. Those calls cannot be
	// cancelled, so one that takes too long is abandoned and keeps running.
	callSlots chan struct{}
}

const (
	// maxChatText limits the text, in bytes, so that text and subject fit Discord's 2,000
	// characters.
	maxChatText = 1700
	// chatTimeout is longer than the five minutes for which shoutrrr's Discord client retries by
	// itself, because an abandoned call may still deliver its message.
	chatTimeout = 6 * time.Minute
)

var (
	// massMention matches the mentions that notify everybody in a channel.
	massMention = regexp.MustCompile(`(?i)@(everyone|here|channel|all|room)\b`)
	// urlWord matches the parts of a URL that are long enough to be secrets.
	urlWord = regexp.MustCompile(`[\pL\pN]{4,}`)
)

// parseChat parses a service's URL, and returns the URL's scheme as the receiver's kind.
func (p *parser) parseChat(n *yaml.Node) (kind string, to sender) {
	c := &chat{url: strings.TrimSpace(p.parseSecret(n)), callSlots: make(chan struct{}, 16)}
	var services router.ServiceRouter
	known := slices.DeleteFunc(services.ListServices(), func(s string) bool { return s == "logger" })
	slices.Sort(known)
	scheme, u, err := services.ExtractServiceName(c.url)

	switch {
	case err != nil:
		p.addError(n.Line, "not a valid URL; special characters in a password need percent-encoding")
	case scheme == "http" || scheme == "https":
		p.addError(n.Line, `"url" takes a service's URL, such as ntfy://ntfy.sh/TOPIC; for an HTTP address use "webhook"`)
	case !slices.Contains(known, scheme):
		p.addError(n.Line, "unknown service; the URL must start with one of %s", strings.Join(known, ", "))
	default:
		c.scheme = scheme
		p.redactions[n] = u.Scheme + "://" + hiddenSecret
		err := c.callSafely(func() (err error) {
			to, err = c.newSender(u)
			return err
		})
		if err = cmp.Or(destination.CheckHost(u.Hostname()), err); err != nil {
			p.addError(n.Line, "not a valid %s URL: %v", scheme, err)
		}
	}
	return c.scheme, to
}

// newSender returns the sender for the URL. Matrix, Slack and Telegram have senders of their own,
// and c itself sends to all other services.
func (c *chat) newSender(u *url.URL) (sender, error) {
	if c.scheme == matrix.Scheme { // openService would log in
		config := new(matrix.Config)
		return &matrixRooms{config: config}, config.SetURL(u)
	}

	service, err := c.openService()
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

// openService initialises the shoutrrr service for the URL. It is like ServiceRouter.Locate, but
// keeps the reason for a failure.
func (c *chat) openService() (types.Service, error) {
	u, err := url.Parse(c.url)
	if err != nil {
		return nil, err
	}
	service, err := new(router.ServiceRouter).NewService(c.scheme)
	if err != nil {
		return nil, err
	}

	// A scheme with a suffix, such as generic+https, marks a URL in the service's own form, which
	// shoutrrr must convert first.
	if custom, ok := service.(types.CustomURLService); ok && u.Scheme != c.scheme {
		if u, err = custom.GetConfigURLFromCustom(u); err != nil {
			return nil, err
		}
	}
	if err := service.Initialize(u, nil); err != nil {
		return nil, err
	}

	if s, ok := service.(*ntfy.Service); ok && !s.Config.DisableTLSVerification {
		client := newHTTPClient()
		client.Transport = outbound.ReportBusy{Next: client.Transport}
		s.SetHTTPClient(client) // The service's own client ignores proxies and never closes a connection.
	}
	return service, nil
}

// callSafely runs a call into shoutrrr, turns a panic into an error, and removes secrets from
// errors. shoutrrr panics on some incomplete URLs, and quotes URLs in its errors. Any part of a URL
// may be a token, even the host.
func (c *chat) callSafely(call func() error) (err error) {
	defer func() {
		if recover() != nil {
			err = errors.New("a part of the URL is missing")
		}
	}()

	// Treat the password, and every longer word after the scheme, as a secret.
	_, rest, _ := strings.Cut(c.url, ":")
	unescaped, _ := url.PathUnescape(rest)
	secrets := urlWord.FindAllString(rest+" "+unescaped, -1)
	if u, err := url.Parse(c.url); err == nil {
		password, _ := u.User.Password()
		secrets = append(secrets, password)
	}

	return scrubError(call(), slices.DeleteFunc(secrets, func(s string) bool { return s == c.scheme })...)
}

// chatText returns the message as text for a chat. It breaks mentions such as @everyone with a
// zero-width space, so that text from a device cannot notify a whole channel.
func chatText(m *message) string {
	if m.ticket != nil {
		m = m.withoutMarkup()
	}
	return massMention.ReplaceAllString(m.subjectLine()+"\n\n"+m.formatBody(maxChatText), "@\u200b$1")
}

// prepareText returns the text to send. If the message has a link to the console, it also
// configures the service to carry that link.
func prepareText(service types.Service, m *message) string {
	if m.console == "" {
		return chatText(m)
	}

	switch s := service.(type) {
	case *ntfy.Service:
		if s.Config.Click == "" {
			s.Config.Click = m.consoleLink()
			return chatText(m.withoutLinks())
		}
	case *discord.Service:
		// When shoutrrr v0.13.2 splits more than ten lines, the later ones overwrite the first.
		s.Config.SplitLines = false
	}
	return chatText(m)
}

// recipientsOf returns a pointer to the service's list of recipients, if the service sends to each
// recipient in turn. Otherwise it returns nil.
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
	return m.sendToEach("recipient", c.recipients, func(recipient string) error { return c.sendTo(ctx, recipient, m) })
}

// sendTo sends the message to one recipient, which is empty if the service has no list of them. If
// ctx ends first, the call into shoutrrr is left running.
func (c *chat) sendTo(ctx context.Context, recipient string, m *message) error {
	select {
	case c.callSlots <- struct{}{}:
	default:
		return errors.New("earlier requests are still waiting for an answer")
	}

	done := make(chan error, 1)
	go func() {
		defer func() { <-c.callSlots }()
		done <- c.callSafely(func() error {
			service, err := c.openService()
			if err != nil {
				return err
			}
			if list := recipientsOf(service); list != nil {
				*list = []string{recipient}
			}
			text := prepareText(service, m)
			return service.Send(text, &types.Params{})
		})
	}()

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return scrubError(ctx.Err())
	}
}
