package notify

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/slack"
)

// slackChannel sends shoutrrr's message to an incoming webhook, or with a bot's token.
type slackChannel struct {
	config *slack.Config
	api    *endpoint
}

func newSlack(cfg *slack.Config) *slackChannel {
	if cfg.Token.IsAPIToken() {
		return &slackChannel{cfg, &endpoint{"https://slack.com/api/chat.postMessage", strings.TrimPrefix(cfg.Token.Authorization(), "Bearer ")}}
	}
	return &slackChannel{cfg, &endpoint{url: cfg.Token.WebhookURL()}}
}

func (s *slackChannel) send(ctx context.Context, m *message) error {
	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	subject, rest, _ := strings.Cut(escape.Replace(chatText(m)), "\n\n")
	// The title becomes the message's own text. A push notification shows that, and
	// nothing of the attachments that hold the rest.
	cfg := *s.config
	cfg.Title = strings.TrimSpace(cfg.Title + " " + subject)
	text, err := s.api.call(ctx, http.MethodPost, slack.CreateJSONPayload(&cfg, rest))
	said := string(text)
	accepted := said == "ok" || said == ""
	if cfg.Token.IsAPIToken() {
		var answer slack.APIResponse
		_ = json.Unmarshal(text, &answer) // then it is not accepted
		said = answer.Error
		accepted = answer.Ok
	}
	if err == nil && !accepted {
		err = errors.New("the message was not accepted")
	}
	return scrub(explained(err, said, 0), urlWord.FindAllString(cfg.Token.String(), -1)...)
}
