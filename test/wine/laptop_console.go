//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/coder/websocket"
)

// buttons does what the console's Terminal and Files do at their first click, which
// names no user. Wine's user is an elevated administrator, and so root.
func (l *laptop) buttons(ctx context.Context, at, bearer string) error {
	click := func(button, device string, want ...string) error {
		open := map[string]any{"device": device}
		if button == "terminal" {
			open["columns"] = 80
			open["rows"] = 24
			open["term"] = "xterm"
		}
		return converse(ctx, at, button, map[string]any{"bearer": bearer, "open": open}, want)
	}
	users := request{url: at + "/warren.v1.UserService/List", origin: at, bearer: bearer, body: `{"device": "desk", "verb": "shell"}`}
	_, err := fetch(ctx, users, `"`+l.user+`"`)
	onDesk := `"opened"`
	if l.user != "root" { // which is the only user that desk has
		onDesk = "you can choose " + l.user
	}
	return errors.Join(err,
		click("terminal", "box", `"opened"`, "grün42"),
		click("files", "box", `"user":"root"`),
		click("terminal", "desk", onDesk))
}

// converse opens a page's WebSocket, and waits for each of want in turn. Before each
// but the first it types a command.
func converse(ctx context.Context, at, button string, first any, want []string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	socket, _, err := websocket.Dial(ctx, at+"/console/"+button, &websocket.DialOptions{ //nolint:bodyclose // it has none by then
		Subprotocols: []string{"warren." + button + ".v1"}, HTTPHeader: http.Header{"Origin": {at}},
	})
	if err != nil {
		return err
	}
	defer func() { _ = socket.CloseNow() }()
	text, err := json.Marshal(first)
	if err != nil {
		return err
	}
	err = socket.Write(ctx, websocket.MessageText, text)
	var heard strings.Builder
	for i, word := range want {
		if i > 0 && err == nil {
			err = socket.Write(ctx, websocket.MessageBinary, []byte("echo grün$((6*7))\r"))
		}
		for err == nil && !strings.Contains(heard.String(), word) {
			_, text, err = socket.Read(ctx)
			heard.Write(text)
		}
		if err != nil {
			return fmt.Errorf("the console's %s says %q, without %s: %w", button, heard.String(), word, err)
		}
	}
	return nil
}
