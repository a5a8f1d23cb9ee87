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

// telegramChats sends to chats with Telegram's Bot API. shoutrrr's own client, as of
// v0.13.2, reports success whenever no answer in JSON arrives.
type telegramChats struct {
	config *telegram.Config
	api    *endpoint
}

func newTelegram(cfg *telegram.Config) *telegramChats {
	return &telegramChats{cfg, &endpoint{url: "https://api.telegram.org/bot" + cfg.Token + "/sendMessage"}}
}

func (t *telegramChats) send(ctx context.Context, m *message) error {
	cfg := t.config
	return m.toEach("chat", cfg.Chats, func(chat string) error {
		id, topic, _ := strings.Cut(chat, ":")
		body := telegram.SendMessagePayload{ID: id, Text: chatText(m), DisablePreview: !cfg.Preview, DisableNotification: !cfg.Notification}
		if cfg.Title != "" {
			body.Text = "<b>" + html.EscapeString(cfg.Title) + "</b>\n" + html.EscapeString(body.Text)
			body.ParseMode = "HTML"
		}
		if n, err := strconv.Atoi(topic); err == nil {
			body.MessageThreadID = &n
		}
		movedTo, err := t.post(ctx, body)
		if movedTo != 0 {
			body.ID = strconv.FormatInt(movedTo, 10)
			_, err = t.post(ctx, body)
		}
		return err
	})
}

// post sends one message. movedTo is the new id of a group that has become a
// supergroup, which Telegram does by itself when certain settings change.
func (t *telegramChats) post(ctx context.Context, body telegram.SendMessagePayload) (movedTo int64, err error) {
	var answer struct {
		OK          bool   `json:"ok"`
		Description string `json:"description"`
		Parameters  struct {
			RetryAfter float64 `json:"retry_after"`
			MovedTo    int64   `json:"migrate_to_chat_id"`
		} `json:"parameters"`
	}
	text, err := t.api.call(ctx, http.MethodPost, body)
	_ = json.Unmarshal(text, &answer)
	if err == nil && !answer.OK {
		err = errors.New("the message was not accepted")
	}
	_, secret, _ := strings.Cut(t.config.Token, ":")
	return answer.Parameters.MovedTo, scrub(explained(err, answer.Description, outbound.Seconds(answer.Parameters.RetryAfter)), secret)
}
