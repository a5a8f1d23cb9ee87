package notify

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/slack"
)

// slackChannel sends to Slack, through either an incoming webhook or the API with a bot's token.
// shoutrrr only builds the payload.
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

	// Put the subject in the title, which becomes the message's main text. A push notification
	// shows only that text, and not the attachments that hold the rest.
	cfg := *s.config
	cfg.Title = strings.TrimSpace(cfg.Title + " " + subject)
	text, err := s.api.roundTrip(ctx, http.MethodPost, slack.CreateJSONPayload(&cfg, rest))

	// A webhook answers in plain text, and the API in JSON.
	serverReason := string(text)
	accepted := serverReason == "ok" || serverReason == ""
	if cfg.Token.IsAPIToken() {
		var response slack.APIResponse
		_ = json.Unmarshal(text, &response) // an unreadable response counts as not accepted
		serverReason = response.Error
		accepted = response.Ok
	}

	if err == nil && !accepted {
		err = errors.New("the message was not accepted")
	}
	return scrubError(withServerReason(err, serverReason, 0), urlWord.FindAllString(cfg.Token.String(), -1)...)
}
