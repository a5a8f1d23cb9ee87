//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
)

// pageSocket is a WebSocket to a machine's console, as a page opens it.
type pageSocket struct {
	t    *runner
	conn *websocket.Conn
}

// pageSocket opens a "terminal" or a "desktop" with a request in JSON.
func (m *machine) pageSocket(kind, request string) pageSocket {
	const consolePort = 7780
	t := m.t
	base, token, _ := strings.Cut(want[struct{ URL string }](m, "console").URL, "/#t=")
	var pass struct{ Bearer string }
	entered := t.in(m.name, "curl", "-fsS", "--noproxy", "*", "--json", fmt.Sprintf(`{"token": %q}`, token), base+"/console/enter")
	t.check(json.Unmarshal([]byte(entered), &pass))
	dial := func(context.Context, string, string) (net.Conn, error) { return t.dial(m.name, loopback, consolePort) }
	conn, _, err := websocket.Dial(t.ctx, base+"/console/"+kind, &websocket.DialOptions{ //nolint:bodyclose // it has none by then
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dial}},
		HTTPHeader: http.Header{"Origin": {base}}, Subprotocols: []string{"warren." + kind + ".v1"},
	})
	t.check(err)
	conn.SetReadLimit(1 << 20)
	t.check(conn.Write(t.ctx, websocket.MessageText, fmt.Appendf(nil, `{"bearer": %q, "open": %s}`, pass.Bearer, request)))
	return pageSocket{t, conn}
}

// await reads up to a message that is wanted.
func (p pageSocket) await(what string, wanted func(message []byte) bool) {
	ctx, cancel := context.WithTimeout(p.t.ctx, verbTime)
	defer cancel()
	for seen := ""; ; {
		_, message, err := p.conn.Read(ctx)
		if err != nil {
			p.t.fail("the console has not sent %s after %q: %w", what, seen, err)
		}
		seen += string(message)
		if wanted(message) {
			return
		}
	}
}

func (p pageSocket) send(message []byte) {
	p.t.check(p.conn.Write(p.t.ctx, websocket.MessageBinary, message))
}

func (m *machine) logsInByConsole(host string) {
	p := m.pageSocket("terminal", fmt.Sprintf(`{"device": %q, "columns": 91, "rows": 27, "hold": true}`, host))
	shows := func(text string) { p.await(text, func(b []byte) bool { return bytes.Contains(b, []byte(text)) }) }
	for _, step := range [][2]string{{"User on", hostUser}, {"SHA256:", "yes"}, {"Password", hostPassword}, {"$ ", "stty size"}, {"27 91", "exit 7"}} {
		shows(step[0])
		p.send([]byte(step[1] + "\r"))
	}
	shows(`"code":7`)
	if want[struct{ Fingerprint string }](m, "gateway", "forget-key", host).Fingerprint == "" {
		m.t.fail("the key of %s was not remembered", host)
	}
	m.t.say("%s logs in to %s in the console, by password", m.name, host)
}

func (m *machine) viewsByConsole(host string) {
	// The first byte of a message says its kind.
	const (
		event = 0x01
		frame = 0x03
		input = 0x11
	)
	p := m.pageSocket("desktop", fmt.Sprintf(`{"device": %q, "verb": "view"}`, host))
	p.await("a request for the password", func(b []byte) bool {
		var e warrenv1.ScreenEvent
		return b[0] == event && proto.Unmarshal(b[1:], &e) == nil && e.GetPasswordWanted() != nil
	})
	password, err := proto.Marshal(&warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Password{Password: hostPassword}})
	m.t.check(err)
	p.send(append([]byte{input}, password...))
	p.await("a picture", func(b []byte) bool { return b[0] == frame })
	m.t.check(p.conn.CloseNow())
	m.t.say("%s sees the screen of %s in the console", m.name, host)
}
