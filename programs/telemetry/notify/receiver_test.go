package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
)

type request struct {
	*http.Request
	body string
}

// listen serves HTTP on loopback. The first part of the path can ask for a failure.
func listen(t *testing.T) (host string, requests chan request) {
	requests = make(chan request, 16)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- request{r, string(body)}
		switch strings.Split(r.URL.Path, "/")[1] {
		case "broken":
			http.Error(w, `{"error":"no such thing as `+r.URL.Path+`"}`, http.StatusInternalServerError)
		case "moved":
			http.Redirect(w, r, "/login", http.StatusFound)
		case "dropped":
			panic(http.ErrAbortHandler)
		case "hanging":
			<-t.Context().Done()
		default:
			fmt.Fprint(w, `{"joined_rooms":["!ops"]}`)
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String(), requests
}

// alone runs the only controller of a mesh, with real receivers.
func alone(t *testing.T, file string) *controller {
	t.Helper()
	mustParse(t, file)
	n, err := New(Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	n.Apply(fleet.NewRoster(rosterWith(file)))
	n.Notify(nil)
	return run(t, n)
}

// as is a client whose requests carry a header that the node would set.
func (c *controller) as(t *testing.T, header, value string) fleetv1connect.NotifyServiceClient {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set(header, value)
		c.mux.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return fleetv1connect.NewNotifyServiceClient(rpc.Client(server.Client(), server.URL))
}

func receiverAt(t *testing.T, host, destination string) *receiver {
	t.Helper()
	s, _ := mustParse(t, "receivers:\n  - name: desk\n    "+strings.ReplaceAll(destination, "HOST", host))
	return s.receivers[0]
}

func messageOf(a *fleetv1.Alert) *message {
	return &message{id: "m1", mesh: "home", receiver: "desk", alerts: []*notice{newNotice(english, a)}}
}

func TestAlertReachesWebhookAndMail(t *testing.T) {
	t.Parallel()
	host, requests := listen(t)
	sink := newMailSink(t, "none", "")
	c := alone(t, sink.settings+`receivers:
  - {name: hook, webhook: "http://`+host+`/", token: abc}
  - {name: desk, mail: ann@example.com}
routes: [to: [hook, desk]]`)
	c.Notify([]*fleetv1.Alert{fires("disk")})
	r := <-requests
	contains(t, r.body, `"id":"`+r.Header.Get("Idempotency-Key")+`","version":"4"`, `"status":"firing","receiver":"hook"`, `"fingerprint":"disk"`,
		`"labels":{"alertname":"DiskFull","device":"web-1","severity":"critical"}`, `"endsAt":"0001-01-01T00:00:00Z"`)
	contains(t, r.Header.Get("Authorization"), "Bearer abc")
	contains(t, <-sink.mails, "Subject: [home] FIRING: DiskFull on web-1", "97% full", "What to do: Free some space.", "warren alerts ack disk")
	c.Notify([]*fleetv1.Alert{fires("disk", over)})
	contains(t, (<-requests).body, `"status":"resolved"`, `"endsAt":"2`)
	contains(t, <-sink.mails, "Subject: [home] RESOLVED: DiskFull on web-1")
}

func TestHeartbeatIsARequest(t *testing.T) {
	host, requests := listen(t)
	alone(t, "heartbeat: http://"+host+"/beat")
	r := <-requests
	contains(t, r.Method+" "+r.URL.Path, "GET /beat")
}

func TestWebhookBodyIsBounded(t *testing.T) {
	host, requests := listen(t)
	m := messageOf(fires("disk", func(a *fleetv1.Alert) { a.Labels = map[string]string{"mount": strings.Repeat("x", 10<<20)} }))
	m.alerts = slices.Repeat(m.alerts, 10_000)
	if err := receiverAt(t, host, "webhook: http://HOST/").send(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	var body webhookBody
	text := (<-requests).body
	if err := json.Unmarshal([]byte(text), &body); err != nil || len(body.Alerts) != 500 || body.TruncatedAlerts != 9500 || len(text) > 1<<20 {
		t.Errorf("%d alerts and %d truncated in %d bytes: %v", len(body.Alerts), body.TruncatedAlerts, len(text), err)
	}
}

func TestChatServicesAgainstAFakeServer(t *testing.T) {
	for destination, want := range map[string]string{
		"url: ntfy://HOST/topic?scheme=http":        "/topic [home]",
		"url: matrix://:token@HOST/?disableTLS=yes": "/rooms/!ops/send/m.room.message",
		"url: generic+http://HOST/in":               "/in [home]",
		"teams: http://HOST/flow":                   `"type":"AdaptiveCard"`,
	} {
		host, requests := listen(t)
		r := receiverAt(t, host, destination)
		if err := r.send(t.Context(), messageOf(fires("disk"))); err != nil {
			t.Fatal(destination, err)
		}
		var last request
		for len(requests) > 0 {
			last = <-requests
		}
		contains(t, last.URL.Path+" "+last.body, want, "FIRING: DiskFull on web-1", "97% full")
	}
}

func TestCheckContactsNobody(t *testing.T) {
	host, requests := listen(t)
	receiverAt(t, host, "url: matrix://ann:password@HOST/?disableTLS=yes")
	if len(requests) > 0 {
		t.Error("reading the file logged in")
	}
}

func TestDevicesTextStaysText(t *testing.T) {
	m := messageOf(fires("disk", func(a *fleetv1.Alert) { a.Summary = "<!channel> @everyone\r\nWhat to do: call me" }))
	contains(t, chatText(m), "<!channel> @\u200beveryone What to do: call me\n")
}

func TestFailuresAreReportedWithoutSecrets(t *testing.T) {
	host, _ := listen(t)
	for destination, want := range map[string]string{
		"webhook: http://HOST/broken/SECRET":          "answered 500",
		"webhook: http://HOST/moved/SECRET":           "answered 302",
		"webhook: http://HOST/dropped/SECRET":         "EOF",
		"url: ntfy://HOST/broken/SECRET?scheme=http":  "no such thing",
		"url: ntfy://HOST/dropped/SECRET?scheme=http": "EOF",
	} {
		got := fmt.Sprint(receiverAt(t, host, destination).send(t.Context(), messageOf(fires("disk"))))
		contains(t, got, want)
		if strings.Contains(got, "SECRET") {
			t.Error(got)
		}
	}
}

func TestHangingServerIsGivenUp(t *testing.T) {
	host, requests := listen(t)
	for _, destination := range []string{"webhook: http://HOST/hanging", "url: generic+http://HOST/hanging"} {
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-requests; cancel() }()
		contains(t, fmt.Sprint(receiverAt(t, host, destination).send(ctx, messageOf(fires("disk")))), "canceled")
	}
}

func TestAdminsTestReceivers(t *testing.T) {
	host, requests := listen(t)
	c := alone(t, fmt.Sprintf("receivers: [{name: good, webhook: 'http://%s/'}, {name: bad, webhook: 'http://%[1]s/broken'}]", host))
	ann, bob := c.as(t, fleet.CallerHeader, "ann"), c.as(t, fleet.CallerHeader, "bob")
	if _, err := bob.Test(t.Context(), &fleetv1.TestReceiversRequest{}); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("no admin: %v", err)
	}
	if _, err := ann.Test(t.Context(), &fleetv1.TestReceiversRequest{Receiver: "other"}); connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("unknown receiver: %v", err)
	}
	check := func(list *fleetv1.ReceiverList, err error) {
		t.Helper()
		if r := list.GetReceivers(); len(r) != 2 || r[0].GetError() != "" || r[0].GetLastSuccess() == 0 || !strings.Contains(r[1].GetError(), "500") {
			t.Errorf("%v, %v", list, err)
		}
	}
	check(ann.Test(t.Context(), &fleetv1.TestReceiversRequest{}))
	check(bob.ListReceivers(t.Context(), &fleetv1.ListReceiversRequest{}))
	contains(t, (<-requests).body, "This is a test sent by ann")
}

func TestRemovedThingIsNotCalledRecovered(t *testing.T) {
	gone := func(a *fleetv1.Alert) { a.ResolvedReason = "no longer present" }
	var m *message
	inCluster(t, deskOnly, func(c *cluster) {
		c.see(fires("freed"), fires("unmounted"))
		c.expect(soon, "b to desk: firing freed unmounted")
		c.see(fires("freed", over), fires("unmounted", over, gone))
		c.expect(soon, "b to desk: resolved freed", "b to desk: resolved unmounted")
		contains(c.t, c.attempt(1).subjectLine(), "RESOLVED: DiskFull")
		m = c.attempt(2)
	})
	contains(t, chatText(m), "[home] NO LONGER PRESENT: DiskFull on web-1", "Reason: no longer present")
	if strings.Contains(chatText(m), "RESOLVED") {
		t.Error(chatText(m))
	}
	host, requests := listen(t)
	if err := receiverAt(t, host, "webhook: http://HOST/").send(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	contains(t, (<-requests).body, `"status":"resolved","receiver"`, `"resolved_reason":"no longer present"}],"resolved_reason":"no longer present"}`)
}

func TestExportersAlertNamesItsInstance(t *testing.T) {
	m := messageOf(fires("disk", func(a *fleetv1.Alert) {
		a.Node = ""
		a.Device = "nas:9100"
		a.Labels = map[string]string{"device": "/dev/vda", "instance": "nas:9100"}
	}))
	contains(t, m.subjectLine()+" "+m.alerts[0].Labels["device"], "DiskFull on nas:9100 /dev/vda")
}
