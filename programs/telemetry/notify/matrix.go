package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/matrix"

	"warren/programs/telemetry/internal/outbound"
)

// matrixRooms sends to rooms with Matrix' client-server API. shoutrrr's own client
// sends a POST without a transaction id, which the specification does not have.
type matrixRooms struct {
	config *matrix.Config
	// session is the access token of the last login with a password.
	session atomic.Pointer[string]
}

// matrixDevice is the same on all controllers, since a server recognises a repeated
// transaction id only from the same device.
const matrixDevice = "warren"

func (x *matrixRooms) send(ctx context.Context, m *message) error {
	token, fresh, err := x.token(ctx)
	if err != nil {
		return err
	}
	err = x.sendWith(ctx, token, m)
	if !delivered(err) && !fresh && x.session.Load() == nil {
		// Another controller has logged in since, which ends this one's session.
		if token, _, err = x.token(ctx); err == nil {
			err = x.sendWith(ctx, token, m)
		}
	}
	return err
}

// token is the access token. It is fresh unless it is left from an earlier login.
func (x *matrixRooms) token(ctx context.Context) (token string, fresh bool, err error) {
	if x.config.User == "" {
		return x.config.Password, true, nil
	}
	if held := x.session.Load(); held != nil {
		return *held, false, nil
	}
	answer, err := x.call(ctx, "", http.MethodPost, "login", object{
		"type": "m.login.password", "identifier": object{"type": "m.id.user", "user": x.config.User},
		"password": x.config.Password, "device_id": matrixDevice,
	})
	if err != nil {
		return "", true, fmt.Errorf("log in: %w", err)
	}
	x.session.Store(&answer.AccessToken)
	return answer.AccessToken, true, nil
}

// sendWith sends to the rooms of the URL, or else to all that the user has joined.
func (x *matrixRooms) sendWith(ctx context.Context, token string, m *message) error {
	rooms := x.config.Rooms
	if len(rooms) == 0 {
		answer, err := x.call(ctx, token, http.MethodGet, "joined_rooms", nil)
		if err != nil {
			return err
		}
		if rooms = answer.JoinedRooms; len(rooms) == 0 {
			return errors.New(`the user is in no room; name one in the URL with "?rooms="`)
		}
	}
	return m.toEach("room", rooms, func(room string) error {
		if len(x.config.Rooms) > 0 {
			answer, err := x.call(ctx, token, http.MethodPost, "join/"+url.PathEscape(room), object{})
			if err != nil {
				return err
			}
			room = cmp.Or(answer.RoomID, room)
		}
		path := "rooms/" + url.PathEscape(room) + "/send/m.room.message/" + digest(m.id, room)
		_, err := x.call(ctx, token, http.MethodPut, path, object{"msgtype": "m.text", "body": chatText(m)})
		return err
	})
}

// matrixAnswer has the fields of all answers that are read.
type matrixAnswer struct {
	AccessToken  string   `json:"access_token"`
	JoinedRooms  []string `json:"joined_rooms"`
	RoomID       string   `json:"room_id"`
	Code         string   `json:"errcode"`
	Error        string   `json:"error"`
	RetryAfterMs float64  `json:"retry_after_ms"`
}

func (x *matrixRooms) call(ctx context.Context, token, method, path string, body any) (answer matrixAnswer, err error) {
	scheme := "https://"
	if x.config.DisableTLS {
		scheme = "http://"
	}
	text, err := (&endpoint{scheme + x.config.Host + "/_matrix/client/v3/" + path, token}).call(ctx, method, body)
	if unreadable := json.Unmarshal(text, &answer); err == nil && unreadable != nil {
		return answer, errors.New("the answer is not that of a Matrix server; check the host in the URL")
	}
	if answer.Code == "M_UNKNOWN_TOKEN" {
		x.session.Store(nil)
	}
	return answer, scrub(explained(err, strings.TrimSpace(answer.Code+" "+answer.Error), outbound.Seconds(answer.RetryAfterMs/1000)), token, x.config.Password)
}
