//go:build linux

package console

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/coder/websocket"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/platform"
	"warren/session"
	"warren/session/files/sftpserver"
	"warren/session/sessiontest"
)

// fakeDevice is one session with the real SFTP server, and no mesh in between.
type fakeDevice struct {
	host.Opener
	session.Stream
	far   session.Stream
	cut   func()
	home  string
	ended chan struct{}
}

func (*fakeDevice) ID() session.ID       { return session.ID{} }
func (*fakeDevice) Path() *warrenv1.Path { return nil }
func (*fakeDevice) Connect(context.Context, []byte) (session.Conn, error) {
	return nil, errors.ErrUnsupported
}

func (d *fakeDevice) OpenSession(ctx context.Context, r client.SessionRequest) (client.Session, error) {
	if r.Device == "old" {
		return nil, fault.New(fault.Invalid, "too old").Says(fault.NotOffered, r.Verb)
	}
	go func() {
		_, _ = sftpserver.Serve(session.Bytes(ctx, d.far), d.home)
		d.ended <- struct{}{}
	}()
	return d, nil
}

type panelPage struct {
	*world
	*fakeDevice
	bearer, base string
	ws           *websocket.Conn
}

type panelAnswer struct {
	ID       int
	Opened   struct{ Home string }
	Result   any
	Progress *struct{ URL string }
	Error    struct {
		Kind string
		Said struct{ Code fault.Code }
	}
}

type object = map[string]any

func dialPanel(t *testing.T) *panelPage {
	p := &panelPage{world: newWorld(t, true), fakeDevice: &fakeDevice{home: t.TempDir(), ended: make(chan struct{}, 1)}}
	p.Stream, p.far, p.cut = sessiontest.Pipe()
	p.console.sessions = func() (host.Opener, error) { return p.fakeDevice, nil }
	p.bearer = p.enter(technician, platform.OwnUID())
	p.base = p.served()
	t.Cleanup(p.console.handlers.Wait)
	p.ws = dialAs(t, p.base, filesPath, filesProtocol)
	return p
}

func (p *panelPage) open(device string) panelAnswer {
	return p.ask(object{"bearer": p.bearer, "open": object{"device": device, "user": "kim"}}, "")
}

func (p *panelPage) ask(request object, content string) panelAnswer {
	p.t.Helper()
	line, _ := json.Marshal(request)
	if err := p.ws.Write(p.t.Context(), websocket.MessageText, append(line, "\n"+content...)); err != nil {
		p.t.Fatal(err)
	}
	return p.next()
}

// next skips reports of how far a download is.
func (p *panelPage) next() panelAnswer {
	p.t.Helper()
	for {
		var a panelAnswer
		_, text, err := p.ws.Read(waittest.Context(p.t))
		if err != nil || json.Unmarshal(text, &a) != nil {
			p.t.Fatalf("%q, %v", text, err)
		}
		if a.Progress == nil || a.Progress.URL != "" {
			return a
		}
	}
}

func TestPanelRefusals(t *testing.T) {
	t.Parallel()
	if a := dialPanel(t).ask(object{"bearer": "wrong", "open": object{"device": "kiosk"}}, ""); a.Error.Said.Code != fault.NotLetIn {
		t.Errorf("without a bearer: %+v", a)
	}
	if a := dialPanel(t).open("old"); a.Error.Said.Code != fault.NotOffered {
		t.Errorf("an old device: %+v", a)
	}
	p := dialPanel(t)
	p.open("kiosk")
	if a := p.ask(object{"id": 1, "op": "format"}, ""); a.ID != 1 || a.Error.Kind != "invalid" {
		t.Errorf("an unknown request: %+v", a)
	}
	if a := p.ask(object{"id": 2, "op": "list", "path": "%zz"}, ""); a.ID != 0 || a.Error.Kind != "invalid" {
		t.Errorf("a malformed request: %+v", a)
	}
	waittest.Next(t, "the session's end", p.ended)
}

func TestPanelThatGoesLeavesNothing(t *testing.T) {
	t.Parallel()
	p := dialPanel(t)
	home := p.open("kiosk").Opened.Home
	temp, _ := p.ask(object{"id": 1, "op": "create", "path": home + "/a"}, "").Result.(string)
	p.ask(object{"id": 2, "op": "write", "path": temp}, "half\nof it")
	if got, err := os.ReadFile(temp); string(got) != "half\nof it" {
		t.Fatalf("%q, %v", got, err)
	}
	address := p.ask(object{"id": 3, "op": "download", "paths": []string{home}}, "").Progress.URL
	_ = p.ws.CloseNow()
	waittest.Next(t, "the session's end", p.ended)
	if left, err := os.ReadDir(home); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
	if res := p.do(request{method: http.MethodGet, target: address, host: p.console.hosts[0], owner: platform.OwnUID()}); res.Code != http.StatusNotFound {
		t.Errorf("the download outlives its page: %d", res.Code)
	}
}

func TestDownloadAddressWorksOnceForItsOwner(t *testing.T) {
	t.Parallel()
	p := dialPanel(t)
	file := p.open("kiosk").Opened.Home + "/a\"\r\n.html"
	if err := os.WriteFile(file, []byte("<script>"), 0o600); err != nil {
		t.Fatal(err)
	}
	address := p.ask(object{"id": 1, "op": "download", "paths": []string{file}}, "").Progress.URL
	good := request{method: http.MethodGet, target: address, host: p.console.hosts[0], owner: platform.OwnUID()}
	otherUser, otherPage := good, good
	otherUser.owner, otherPage.header = stranger, map[string]string{"Sec-Fetch-Site": "same-site"}
	if a, b := p.do(otherUser).Code, p.do(otherPage).Code; a != http.StatusNotFound || b != http.StatusForbidden {
		t.Errorf("another user gets %d, another page %d", a, b)
	}
	res := p.do(good)
	if h := res.Header(); res.Body.String() != "<script>" || h.Get("Content-Type") != "application/octet-stream" ||
		h.Get("Content-Disposition") != "attachment; filename=a___.html" || !strings.Contains(h.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("%v, %q", h, res.Body)
	}
	if code := p.do(good).Code; code != http.StatusNotFound {
		t.Errorf("the second time: %d", code)
	}
}

func TestCutDownloadFails(t *testing.T) {
	t.Parallel()
	for name, cut := range map[string]func(*panelPage){
		"device lost": func(p *panelPage) { p.cut(); p.next() },
		"cancelled":   func(p *panelPage) { p.ask(object{"id": 1, "op": "cancel"}, "") },
	} {
		p := dialPanel(t)
		home := p.open("kiosk").Opened.Home
		if err := errors.Join(os.WriteFile(home+"/sparse", nil, 0o600), os.Truncate(home+"/sparse", 1<<30)); err != nil {
			t.Fatal(err)
		}
		res, err := http.Get(p.base + p.ask(object{"id": 1, "op": "download", "paths": []string{home}}, "").Progress.URL)
		if err != nil {
			t.Fatal(err)
		}
		cut(p)
		if n, err := io.Copy(io.Discard, res.Body); err == nil {
			t.Errorf("%s: ends in order after %d bytes", name, n)
		}
		res.Body.Close()
	}
}

func FuzzFileRequest(f *testing.F) {
	f.Add([]byte(`{"id":1,"op":"write","path":"/caf%E9","offset":3}` + "\nabc"))
	f.Add([]byte(`{"offset":-1}`))
	f.Add([]byte(`{"path":"%00"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := readFileRequest(data); err == nil && (r.Offset < 0 || strings.Contains(string(r.Path), "\x00")) {
			t.Errorf("accepted %+v", r)
		}
	})
}
