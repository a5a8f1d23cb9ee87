package notify

import (
	"context"
	"encoding/json"
	"errors"
	"html"
	"net/http"
	"strconv"
	"strings"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/telegram"

	"warren/programs/telemetry/internal/outbound"
)

// telegramChats sends to chats through Telegram's Bot API. It replaces shoutrrr's client, which as
// of v0.13.2 reports success whenever it gets no JSON response.
type telegramChats struct {
	config *telegram.Config
	api    *endpoint
}

func newTelegram(cfg *telegram.Config) *telegramChats {
	return &telegramChats{cfg, &endpoint{url: "https://api.telegram.org/bot" + cfg.Token + "/sendMessage"}}
}

func (t *telegramChats) send(ctx context.Context, m *message) error {
	cfg := t.config
	return m.sendToEach("chat", cfg.Chats, func(chat string) error {
		id, topic, _ := strings.Cut(chat, ":")
		body := telegram.SendMessagePayload{ID: id, Text: chatText(m), DisablePreview: !cfg.Preview, DisableNotification: !cfg.Notification}
		if cfg.Title != "" {
			body.Text = "<b>" + html.EscapeString(cfg.Title) + "</b>\n" + html.EscapeString(body.Text)
			body.ParseMode = "HTML"
		}
		if n, err := strconv.Atoi(topic); err == nil {
			body.MessageThreadID = &n
		}

		movedTo, err := t.postMessage(ctx, body)
		if movedTo != 0 {
			body.ID = strconv.FormatInt(movedTo, 10)
			_, err = t.postMessage(ctx, body)
		}
		return err
	})
}

// postMessage sends one message. If the group has become a supergroup, movedTo is its new ID.
// Telegram converts a group by itself when certain settings change.
func (t *telegramChats) postMessage(ctx context.Context, body telegram.SendMessagePayload) (movedTo int64, err error) {
	var response struct {
		OK          bool   `json:"ok"`
		Description string `json:"description"`
		Parameters  struct {
			RetryAfter float64 `json:"retry_after"`
			MovedTo    int64   `json:"migrate_to_chat_id"`
		} `json:"parameters"`
	}

	text, err := t.api.roundTrip(ctx, http.MethodPost, body)
	_ = json.Unmarshal(text, &response)
	if err == nil && !response.OK {
		err = errors.New("the message was not accepted")
	}

	_, secret, _ := strings.Cut(t.config.Token, ":")
	return response.Parameters.MovedTo, scrubError(withServerReason(err, response.Description, outbound.PauseFromSeconds(response.Parameters.RetryAfter)), secret)
}
