package notify

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
)

// fakeHosted points a Slack or Telegram receiver at a server on loopback, with the same path.
func fakeHosted(t *testing.T, url string, answer func(w http.ResponseWriter, request string)) *receiver {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		answer(w, fmt.Sprintf("%s https:/%s %s %s", r.Method, r.URL, r.Header.Get("Authorization"), body))
	}))
	t.Cleanup(server.Close)
	r := receiverAt(t, "", "url: "+url)
	var api *endpoint
	switch s := r.sender.(type) {
	case *slackChannel:
		api = s.api
	case *telegramChats:
		api = s.api
	default:
		t.Fatalf("the sender is a %T", s)
	}
	api.url = server.URL + strings.TrimPrefix(api.url, "https:/")
	return r
}

const (
	slackToken  = "FAKEFAKE1-FAKEFAKE2-fakefakefakefakefakefake"
	slackHook   = "slack://hook:" + slackToken + "@webhook"
	telegramBot = "telegram://1234:fake@telegram?chats="
)

func TestSlackAndTelegramAgainstAFake(t *testing.T) {
	const preview = `{"text":"[home] FIRING: DiskFull on web-1","attachments"`
	for _, one := range []struct{ url, accepted, refused, address, field string }{
		{slackHook, "ok", "no such room", "hooks.slack.com/services/FAKEFAKE1/FAKEFAKE2/fakefakefakefakefakefake", preview},
		{
			"slack://xoxb:" + slackToken + "@C01", `{"ok":true}`, `{"ok":false,"error":"no such room"}`,
			"slack.com/api/chat.postMessage Bearer xoxb-" + slackToken, preview,
		},
		{
			telegramBot + "42", `{"ok":true,"result":{}}`, `{"ok":false,"description":"no such room"}`,
			"api.telegram.org/bot1234:fake/sendMessage", `"chat_id":"42"`,
		},
	} {
		answered := func(status int, answer string) error {
			return fakeHosted(t, one.url, func(w http.ResponseWriter, request string) {
				contains(t, request, "POST https://"+one.address, one.field, "FIRING: DiskFull on web-1", "97% full")
				if status == 0 {
					panic(http.ErrAbortHandler)
				}
				w.Header().Set("Retry-After", "90")
				w.WriteHeader(status)
				fmt.Fprint(w, answer)
			}).send(t.Context(), messageOf(fires("disk")))
		}
		if err := answered(http.StatusOK, one.accepted); err != nil {
			t.Fatal(one.url, err)
		}
		for _, status := range []int{http.StatusOK, http.StatusBadRequest} {
			contains(t, fmt.Sprint(answered(status, one.refused)), "no such room")
		}
		for _, status := range []int{0, http.StatusOK, http.StatusBadGateway} {
			if err := answered(status, "<html>"); err == nil || strings.Contains(err.Error(), "fake") {
				t.Errorf("%s, status %d: %v", one.url, status, err)
			}
		}
		wantWait(t, answered(http.StatusTooManyRequests, ""), 90*time.Second)
	}
}

func wantWait(t *testing.T, err error, want time.Duration) {
	t.Helper()
	if err == nil || failureOf(err).retryAfter != want {
		t.Errorf("%#v, want a pause of %s", err, want)
	}
}

// missedBy is the errors of a delivery that only these recipients are to have missed.
func missedBy(t *testing.T, err error, recipients ...string) partialFailure {
	t.Helper()
	missed, _ := errors.AsType[partialFailure](err)
	if !slices.Equal(slices.Sorted(maps.Keys(missed)), recipients) {
		t.Fatalf("%v, want it missed by %q", err, recipients)
	}
	return missed
}

func TestSlackGetsNoMarkupFromADevice(t *testing.T) {
	m := messageOf(fires("disk", func(a *fleetv1.Alert) { a.Device, a.Summary = "<!here>", "<!channel>" }))
	r := fakeHosted(t, slackHook, func(_ http.ResponseWriter, request string) {
		contains(t, request, `on \u0026lt;!here\u0026gt;","attachments"`, `\u0026lt;!channel\u0026gt;`)
	})
	if err := r.send(t.Context(), m); err != nil {
		t.Error(err)
	}
}

func TestTelegramChatsFailOneByOne(t *testing.T) {
	arrived := make(chan string, 8)
	r := fakeHosted(t, telegramBot+"1,2,3", func(w http.ResponseWriter, request string) {
		switch {
		case strings.Contains(request, `"chat_id":"1"`):
			http.Error(w, `{"ok":false,"description":"chat not found"}`, http.StatusBadRequest)
		case strings.Contains(request, `"chat_id":"2"`):
			http.Error(w, `{"ok":false,"parameters":{"retry_after":35}}`, http.StatusTooManyRequests)
		default:
			arrived <- request
			fmt.Fprint(w, `{"ok":true}`)
		}
	})
	m := messageOf(fires("disk"))
	missed := missedBy(t, r.send(t.Context(), m), "1", "2")
	contains(t, missed.Error(), "chat 1: ", "chat not found")
	wantWait(t, missed["2"], 35*time.Second)
	m.shouldSkip = func(chat string) bool { return chat == "3" }
	err := r.send(t.Context(), m)
	wantWait(t, err, 35*time.Second)
	if reachedAnybody(err) || len(arrived) != 1 {
		t.Errorf("%d messages arrived: %v", len(arrived), err)
	}
}

func TestTelegramGroupThatBecameASupergroup(t *testing.T) {
	arrived := make(chan string, 8)
	r := fakeHosted(t, telegramBot+"-1,-2", func(w http.ResponseWriter, request string) {
		switch {
		case strings.Contains(request, `"chat_id":"-1"`):
			http.Error(w, `{"ok":false,"parameters":{"migrate_to_chat_id":-1001557912345}}`, http.StatusBadRequest)
		case strings.Contains(request, `"chat_id":"-2"`): // it leads to itself
			http.Error(w, `{"ok":false,"parameters":{"migrate_to_chat_id":-2}}`, http.StatusBadRequest)
		default:
			arrived <- request
			fmt.Fprint(w, `{"ok":true}`)
		}
	})
	missedBy(t, r.send(t.Context(), messageOf(fires("disk"))), "-2")
	if len(arrived) != 1 {
		t.Fatalf("%d messages arrived", len(arrived))
	}
	contains(t, <-arrived, `"chat_id":"-1001557912345"`, "DiskFull")
}

// fakeHomeserver has only the routes of Matrix' specification. Each login ends the
// earlier sessions, and the room !gone is gone.
type fakeHomeserver struct {
	mu           sync.Mutex
	logins       int
	transactions map[string]bool
	rooms        []string // one for each message
}

func (f *fakeHomeserver) listen(t *testing.T) (host string) {
	mux := http.NewServeMux()
	route := func(method, path string, answer func(r *http.Request, body map[string]any) (int, string)) {
		mux.HandleFunc(method+" /_matrix/client/v3/"+path, func(w http.ResponseWriter, r *http.Request) {
			f.mu.Lock()
			defer f.mu.Unlock()
			var body map[string]any
			status, text := http.StatusUnauthorized, `{"errcode":"M_UNKNOWN_TOKEN"}`
			switch err := json.NewDecoder(r.Body).Decode(&body); {
			case method != http.MethodGet && (err != nil || body == nil):
				status, text = http.StatusBadRequest, `{"errcode":"M_NOT_JSON"}`
			case r.PathValue("room") == "!gone:example.com":
				status, text = http.StatusForbidden, `{"errcode":"M_FORBIDDEN","error":"not in the room"}`
			case r.PathValue("room") == "!busy:example.com":
				status, text = http.StatusTooManyRequests, `{"errcode":"M_LIMIT_EXCEEDED","retry_after_ms":2500}`
			case path == "login" || r.Header.Get("Authorization") == fmt.Sprint("Bearer token", f.logins):
				status, text = answer(r, body)
			}
			w.WriteHeader(status)
			fmt.Fprint(w, text)
		})
	}
	route(http.MethodPost, "login", func(_ *http.Request, body map[string]any) (int, string) {
		if body["password"] != "right" || body["device_id"] == nil {
			return http.StatusForbidden, fmt.Sprintf(`{"errcode":"M_FORBIDDEN","error":"%s is wrong"}`, body["password"])
		}
		f.logins++
		return http.StatusOK, fmt.Sprintf(`{"access_token":"token%d"}`, f.logins)
	})
	route(http.MethodGet, "joined_rooms", func(*http.Request, map[string]any) (int, string) {
		return http.StatusOK, `{"joined_rooms":["!gone:example.com","!ops:example.com"]}`
	})
	route(http.MethodPost, "join/{room}", func(r *http.Request, _ map[string]any) (int, string) {
		return http.StatusOK, fmt.Sprintf(`{"room_id":"!%s"}`, r.PathValue("room")[1:])
	})
	route(http.MethodPut, "rooms/{room}/send/m.room.message/{transaction}", func(r *http.Request, _ map[string]any) (int, string) {
		if id := r.PathValue("transaction"); !f.transactions[id] {
			f.transactions[id] = true
			f.rooms = append(f.rooms, r.PathValue("room"))
		}
		return http.StatusOK, `{"event_id":"$1"}`
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestMatrixAgainstAFakeHomeserver(t *testing.T) {
	fake := &fakeHomeserver{transactions: map[string]bool{}}
	host := fake.listen(t)
	send := func(r *receiver, id string) error {
		m := messageOf(fires("disk"))
		m.id = id
		return r.send(t.Context(), m)
	}
	named := receiverAt(t, host, "url: matrix://:token0@HOST/?disableTLS=yes&rooms=!gone:example.com,ops:example.com,!busy:example.com,!dev:example.com")
	for range 2 {
		missed := missedBy(t, send(named, "m1"), "!busy:example.com", "!gone:example.com")
		contains(t, missed.Error(), "room !gone:example.com: ", "M_FORBIDDEN not in the room")
		wantWait(t, missed["!busy:example.com"], 2500*time.Millisecond)
	}

	// Two controllers with a password take turns.
	const withPassword = "url: matrix://warren:right@HOST/?disableTLS=yes"
	a, b := receiverAt(t, host, withPassword), receiverAt(t, host, withPassword)
	for i, r := range []*receiver{a, a, b, a} {
		missedBy(t, send(r, fmt.Sprint(i)), "!gone:example.com")
	}
	contains(t, fmt.Sprint(send(receiverAt(t, host, strings.Replace(withPassword, "right", "SECRET", 1)), "m2")), "log in: ", "<hidden> is wrong")

	fake.mu.Lock()
	defer fake.mu.Unlock()
	want := append([]string{"!dev:example.com"}, slices.Repeat([]string{"!ops:example.com"}, 5)...)
	if diff := cmp.Diff(want, slices.Sorted(slices.Values(fake.rooms))); diff != "" || fake.logins != 3 {
		t.Errorf("after %d logins: %s", fake.logins, diff)
	}
}

func TestAddressesOfAnSMTPURLFailOneByOne(t *testing.T) {
	sink := newMailSink(t, "none", "")
	host := strings.Fields(sink.settings)[2]
	r := receiverAt(t, host, "url: smtp://HOST/?from=warren@example.com&to=gone@example.com,ann@example.com&auth=none&usestarttls=no")
	missedBy(t, r.send(t.Context(), messageOf(fires("disk"))), "gone@example.com")
	contains(t, <-sink.mails, "Envelope-To: ann@example.com\r\n")
}

func TestRetryAfterIsRead(t *testing.T) {
	for header, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "Sat, 01 Jan 2000 00:05:00 GMT": 5 * time.Minute, "1e99": time.Hour, "-5": 0, "NaN": 0, "soon": 0,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", "Sat, 01 Jan 2000 00:00:00 GMT")
			w.Header().Set("Retry-After", header)
			w.WriteHeader(http.StatusServiceUnavailable)
		}))
		for _, destination := range []string{
			"webhook: http://HOST/", "teams: http://HOST/", "url: ntfy://HOST/topic?scheme=http", "url: matrix://:token@HOST/?disableTLS=yes",
		} {
			wantWait(t, receiverAt(t, server.Listener.Addr().String(), destination).send(t.Context(), messageOf(fires("disk"))), want)
		}
		server.Close()
	}
}
