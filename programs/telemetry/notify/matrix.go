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

// matrixRooms sends to rooms through Matrix's client-server API. It replaces shoutrrr's client,
// which sends a POST without a transaction ID, a request that the specification does not define.
type matrixRooms struct {
	config *matrix.Config
	// sessionToken is the access token from the last login with a password.
	sessionToken atomic.Pointer[string]
}

// matrixDeviceID is the same on all controllers, because a server recognises a repeated transaction
// ID only if it comes from the same device.
const matrixDeviceID = "warren"

func (x *matrixRooms) send(ctx context.Context, m *message) error {
	token, isFresh, err := x.accessToken(ctx)
	if err != nil {
		return err
	}

	err = x.sendToRooms(ctx, token, m)
	if !reachedAnybody(err) && !isFresh && x.sessionToken.Load() == nil {
		// The server refused the cached token, because another controller has logged in since and
		// so ended this controller's session. Log in again.
		if token, _, err = x.accessToken(ctx); err == nil {
			err = x.sendToRooms(ctx, token, m)
		}
	}
	return err
}

// accessToken returns an access token, logging in if necessary. Without a user, the URL's password
// is the token. isFresh is false if the token was cached from an earlier login.
func (x *matrixRooms) accessToken(ctx context.Context) (token string, isFresh bool, err error) {
	if x.config.User == "" {
		return x.config.Password, true, nil
	}
	if cached := x.sessionToken.Load(); cached != nil {
		return *cached, false, nil
	}

	response, err := x.callAPI(ctx, "", http.MethodPost, "login", jsonObject{
		"type": "m.login.password", "identifier": jsonObject{"type": "m.id.user", "user": x.config.User},
		"password": x.config.Password, "device_id": matrixDeviceID,
	})
	if err != nil {
		return "", true, fmt.Errorf("log in: %w", err)
	}
	x.sessionToken.Store(&response.AccessToken)
	return response.AccessToken, true, nil
}

// sendToRooms sends to the rooms that the URL names. If it names none, the message goes to all
// rooms that the user has joined.
func (x *matrixRooms) sendToRooms(ctx context.Context, token string, m *message) error {
	rooms := x.config.Rooms
	if len(rooms) == 0 {
		response, err := x.callAPI(ctx, token, http.MethodGet, "joined_rooms", nil)
		if err != nil {
			return err
		}
		if rooms = response.JoinedRooms; len(rooms) == 0 {
			return errors.New(`the user is in no room; name one in the URL with "?rooms="`)
		}
	}

	return m.sendToEach("room", rooms, func(room string) error {
		// A room from the URL must be joined first. The answer gives the room's ID, in case the URL
		// names an alias.
		if len(x.config.Rooms) > 0 {
			response, err := x.callAPI(ctx, token, http.MethodPost, "join/"+url.PathEscape(room), jsonObject{})
			if err != nil {
				return err
			}
			room = cmp.Or(response.RoomID, room)
		}

		// The digest is the transaction ID, by which the server recognises a repeated message.
		path := "rooms/" + url.PathEscape(room) + "/send/m.room.message/" + digest(m.id, room)
		_, err := x.callAPI(ctx, token, http.MethodPut, path, jsonObject{"msgtype": "m.text", "body": chatText(m)})
		return err
	})
}

// matrixResponse combines the fields that are needed from all kinds of response.
type matrixResponse struct {
	AccessToken  string   `json:"access_token"`
	JoinedRooms  []string `json:"joined_rooms"`
	RoomID       string   `json:"room_id"`
	Code         string   `json:"errcode"`
	Error        string   `json:"error"`
	RetryAfterMs float64  `json:"retry_after_ms"`
}

// callAPI makes one request to the server. It drops the cached token if the server no longer knows
// it.
func (x *matrixRooms) callAPI(ctx context.Context, token, method, path string, body any) (response matrixResponse, err error) {
	scheme := "https://"
	if x.config.DisableTLS {
		scheme = "http://"
	}

	text, err := (&endpoint{scheme + x.config.Host + "/_matrix/client/v3/" + path, token}).roundTrip(ctx, method, body)
	if decodeErr := json.Unmarshal(text, &response); err == nil && decodeErr != nil {
		return response, errors.New("the answer is not that of a Matrix server; check the host in the URL")
	}

	if response.Code == "M_UNKNOWN_TOKEN" {
		x.sessionToken.Store(nil)
	}
	return response, scrubError(withServerReason(err, strings.TrimSpace(response.Code+" "+response.Error), outbound.PauseFromSeconds(response.RetryAfterMs/1000)), token, x.config.Password)
}
