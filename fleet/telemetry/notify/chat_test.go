package notify

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// fakeHostedChat stands in for Slack and Telegram in memory, and connects to nothing.
type fakeHostedChat struct {
	status      int // 0 is no connection
	answer, got string
}

func (f *fakeHostedChat) RoundTrip(r *http.Request) (*http.Response, error) {
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	if f.status == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	f.got = fmt.Sprintf("%s %s %s", r.Method, r.URL, body)
	w := httptest.NewRecorder()
	w.WriteHeader(f.status)
	fmt.Fprint(w, f.answer)
	return w.Result(), nil
}

// shoutrrr has fixed addresses for these two, and reaches them through
// http.DefaultTransport. The test replaces that, so it must not be parallel.
func TestSlackAndTelegramAgainstAFake(t *testing.T) {
	before := http.DefaultTransport
	t.Cleanup(func() { http.DefaultTransport = before })
	for _, one := range []struct{ url, accepted, refused, address, field string }{
		{
			"slack://hook:FAKEFAKE1-FAKEFAKE2-fakefakefakefakefakefake@webhook", "ok", "no such room",
			"/services/FAKEFAKE1/FAKEFAKE2/fakefakefakefakefakefake", `"attachments"`,
		},
		{
			"telegram://1234:fake@telegram?chats=42", `{"ok":true,"result":{}}`, `{"ok":false,"description":"no such room"}`,
			"/bot1234:fake/sendMessage", `"chat_id": "42"`,
		},
	} {
		fake := &fakeHostedChat{status: http.StatusOK, answer: one.accepted}
		http.DefaultTransport = fake
		r := receiverAt(t, "", "url: "+one.url)
		if err := r.send(t.Context(), messageOf(fires("disk"))); err != nil {
			t.Fatal(one.url, err)
		}
		contains(t, fake.got, "POST https://", one.address, one.field, "FIRING: DiskFull on web-1", "97% full")
		fake.status, fake.answer = http.StatusBadRequest, one.refused
		contains(t, fmt.Sprint(r.send(t.Context(), messageOf(fires("disk")))), "no such room")
		for _, status := range []int{0, http.StatusBadGateway} {
			fake.status, fake.answer = status, "<html>"
			if err := r.send(t.Context(), messageOf(fires("disk"))); err == nil || strings.Contains(err.Error(), "fake") {
				t.Errorf("%s, status %d: %v", one.url, status, err)
			}
		}
	}
}
