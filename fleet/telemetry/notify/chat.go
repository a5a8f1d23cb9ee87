package notify

import (
	"cmp"
	"context"
	"errors"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/router"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/matrix"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"
	"github.com/nicholas-fedor/shoutrrr/pkg/services/push/ntfy"
	"github.com/nicholas-fedor/shoutrrr/pkg/types"
	"github.com/nicholas-fedor/shoutrrr/pkg/util/jsonclient"
	"go.yaml.in/yaml/v3"

	"warren/fleet/telemetry/internal/outbound"
)

// chat sends plain text to a chat or push service, named by a shoutrrr URL.
type chat struct {
	url, scheme string
	// calls bounds those into shoutrrr, which cannot be cancelled and are left
	// behind when they take too long.
	calls chan struct{}
}

// maxChatText, with a subject, fits Discord's 2,000 characters.
const maxChatText = 1700

var (
	massMention = regexp.MustCompile(`(?i)@(everyone|here|channel|all|room)\b`)
	urlWord     = regexp.MustCompile(`[\pL\pN]{4,}`)
)

func (p *parser) chat(n *yaml.Node) *chat {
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
		c.scheme, p.secrets[n] = scheme, u.Scheme+"://"+hidden
		err := c.guarded(func() error {
			if scheme == matrix.Scheme { // opening it would log in
				return new(matrix.Config).SetURL(u)
			}
			_, err := c.open()
			return err
		})
		if err = cmp.Or(outbound.CheckHost(u.Hostname()), err); err != nil {
			p.fail(n.Line, "not a valid %s URL: %v", scheme, err)
		}
	}
	return c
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
		s.SetHTTPClient(newClient()) // its own ignores proxies and never closes a connection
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

// text is the message with nothing left in it by which a device could call a whole channel.
func (c *chat) text(m *message) string {
	text := massMention.ReplaceAllString(m.subject()+"\n\n"+m.text(maxChatText), "@\u200b$1")
	if c.scheme == "slack" {
		return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(text)
	}
	return text
}

func (c *chat) send(ctx context.Context, m *message) error {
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
			if s, ok := service.(*telegram.Service); ok {
				return sendTelegram(s.Config, c.text(m))
			}
			return service.Send(c.text(m), &types.Params{})
		})
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return scrub(ctx.Err())
	}
}

// sendTelegram stands in for shoutrrr's Send, which as of v0.13.2 reports success
// whenever no answer in JSON arrives, so that an outage would lose the message.
func sendTelegram(cfg *telegram.Config, text string) error {
	body := telegram.SendMessagePayload{Text: text, DisablePreview: !cfg.Preview, DisableNotification: !cfg.Notification}
	if cfg.Title != "" {
		body.Text, body.ParseMode = "<b>"+html.EscapeString(cfg.Title)+"</b>\n"+html.EscapeString(text), "HTML"
	}
	for _, to := range cfg.Chats {
		id, topic, _ := strings.Cut(to, ":")
		body.ID, body.MessageThreadID = id, nil
		if n, err := strconv.Atoi(topic); err == nil {
			body.MessageThreadID = &n
		}
		var answer struct {
			OK bool `json:"ok"`
		}
		err := jsonclient.Post("https://api.telegram.org/bot"+cfg.Token+"/sendMessage", body, &answer)
		if !answer.OK {
			return cmp.Or(telegram.GetErrorResponse(jsonclient.ErrorBody(err)), err, errors.New("the message was not accepted"))
		}
	}
	return nil
}
