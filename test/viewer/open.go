package viewer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/coder/websocket"
)

// Begin is what a page asks for.
type Begin struct {
	Device  string `json:"device"`
	Verb    string `json:"verb"`
	Display string `json:"display"`
	Virtual bool   `json:"virtual"`
}

// Open uses up an address that warren desktop has printed, and begins.
func Open(ctx context.Context, address string, begin Begin) (*websocket.Conn, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	token, _, _ := strings.Cut(strings.TrimPrefix(u.Fragment, "t="), "&")
	base := u.Scheme + "://" + u.Host
	bearer, err := enter(ctx, base, token)
	if err != nil {
		return nil, err
	}
	ws, _, err := websocket.Dial(ctx, base+"/console/desktop", &websocket.DialOptions{ //nolint:bodyclose // it has none by then
		Subprotocols: []string{"warren.desktop.v1"}, HTTPHeader: http.Header{"Origin": {base}},
	})
	if err != nil {
		return nil, err
	}
	ws.SetReadLimit(33 << 20)
	first, err := json.Marshal(map[string]any{"bearer": bearer, "open": begin})
	if err != nil {
		return nil, err
	}
	return ws, ws.Write(ctx, websocket.MessageText, first)
}

// enter changes a token for a bearer.
func enter(ctx context.Context, base, token string) (string, error) {
	ask, err := json.Marshal(map[string]string{"token": token})
	if err != nil {
		return "", err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/console/enter", bytes.NewReader(ask))
	if err != nil {
		return "", err
	}
	req.Header.Set("Origin", base)
	req.Header.Set("Content-Type", "application/json")
	res, err := (&http.Client{Timeout: 10 * time.Second}).Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	var entered struct{ Bearer string }
	if err := json.NewDecoder(res.Body).Decode(&entered); err != nil {
		return "", fmt.Errorf("enter the console: %s: %w", res.Status, err)
	}
	if entered.Bearer == "" {
		return "", fmt.Errorf("enter the console: %s", res.Status)
	}
	return entered.Bearer, nil
}
