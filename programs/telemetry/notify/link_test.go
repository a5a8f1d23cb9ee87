package notify

import (
	"fmt"
	"io"
	"mime/quotedprintable"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nicholas-fedor/shoutrrr/pkg/services/chat/discord"

	deskv1 "warren/api/warren/desk/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

const (
	annasConsole = "https://anna.example/console"
	listLink     = annasConsole + "#/alerts"
	diskLink     = listLink + "/disk"
)

func linkedMessage(alerts int) *message {
	m := messageOf(fires("disk"))
	m.console = annasConsole
	m.alerts = slices.Repeat(m.alerts, alerts)
	return m
}

func mailText(t *testing.T, raw string) string {
	t.Helper()
	_, body, _ := strings.Cut(strings.ReplaceAll(raw, "\r\n", "\n"), "\n\n")
	text, err := io.ReadAll(quotedprintable.NewReader(strings.NewReader(body)))
	if err != nil || len(text) == 0 {
		t.Fatal(raw, err)
	}
	return string(text)
}

func TestConsoleAddresses(t *testing.T) {
	const file = "receivers: [{name: a, webhook: 'http://127.0.0.1/', console: %q}]"
	for address, want := range map[string]consoleURL{
		"https://anna.example":      annasConsole,
		"Https://Anna.example/ ":    annasConsole,
		annasConsole:                annasConsole,
		annasConsole + "/":          annasConsole,
		"https://anna.example:8443": "https://anna.example:8443/console",
		"https://[::1]:8443/":       "https://[::1]:8443/console",
	} {
		s, _ := mustParse(t, fmt.Sprintf(file, address))
		if got := s.receivers[0].console; got != want {
			t.Errorf("%q is read as %q, want %q", address, got, want)
		}
	}
	refusal := func(address string) string {
		_, result := parseFile(fmt.Appendf(nil, file, address), parserEnv{})
		return fmt.Sprint(result.GetErrors())
	}
	for _, address := range []string{
		"anna.example", "http://anna.example", "https://", "https://ann:secret@anna.example", "https://anna.example?secret", listLink,
		"https://anna.example/secret", "https://anna.example:", "https://anna.example>", "https://" + strings.Repeat("a", 300),
	} {
		if got := refusal(address); !strings.Contains(got, "https://HOST:PORT") || strings.Contains(got, "secret") {
			t.Errorf("%q: %s", address, got)
		}
	}
	contains(t, refusal("https://anna.example:70000"), "65535")
	_, result := mustParse(t, "receivers: [{name: a, desk: true, console: 'https://anna.example'}]")
	contains(t, fmt.Sprint(result.GetWarnings()), "its console is not used")
}

func TestAlertsAndTestsCarryTheLinkOfTheirReceiver(t *testing.T) {
	t.Parallel()
	sink := newMailSink(t, "none", "")
	c := alone(t, sink.settings+"receivers: [{name: a, mail: ann@example.com, language: de, console: 'https://anna.example'}]\nroutes: [to: a]")
	c.Notify([]*fleetv1.Alert{fires("disk"), fires("0123456789abcdef")})
	contains(t, mailText(t, <-sink.mails), "In der Konsole öffnen: "+listLink+"\n", diskLink+"\n", listLink+"/0123456789abcdef\n")
	if _, err := c.as(t, fleet.CallerHeader, "ann").Test(t.Context(), &fleetv1.TestReceiversRequest{}); err != nil {
		t.Fatal(err)
	}
	contains(t, mailText(t, <-sink.mails), "TestNotification", listLink+"\n")
}

func TestEachServiceCarriesTheLink(t *testing.T) {
	const line = "Open in the console: " + diskLink
	for destination, want := range map[string][]string{
		"url: ntfy://HOST/topic?scheme=http":           {"click=" + diskLink + " ", "web-1\n\nDiskFull"},
		"url: ntfy://HOST/topic?scheme=http&click=own": {"click=own ", line},
		"url: matrix://:token@HOST/?disableTLS=yes":    {line},
		"url: generic+http://HOST/in":                  {line},
		"teams: http://HOST/flow":                      {`"type":"Action.OpenUrl","url":"` + diskLink + `"`},
		"webhook: http://HOST/":                        {`"externalURL":"` + annasConsole + `"`, `"generatorURL":"` + diskLink + `"`},
	} {
		host, requests := listen(t)
		r := receiverAt(t, host, destination)
		send := func(m *message) string {
			if err := r.send(t.Context(), m); err != nil {
				t.Fatal(destination, err)
			}
			var last request
			for len(requests) > 0 {
				last = <-requests
			}
			return "click=" + last.Header.Get("Click") + " " + last.body
		}
		contains(t, send(linkedMessage(1)), want...)
		if plain := send(messageOf(fires("disk"))); strings.Contains(plain, "console") || strings.Contains(plain, "#/") {
			t.Errorf("%s without a console: %s", destination, plain)
		}
	}
	for url, answer := range map[string]string{slackHook: "ok", telegramBot + "42": `{"ok":true}`} {
		r := fakeHosted(t, url, func(w http.ResponseWriter, request string) {
			contains(t, request, line)
			fmt.Fprint(w, answer)
		})
		if err := r.send(t.Context(), linkedMessage(1)); err != nil {
			t.Error(url, err)
		}
	}
}

func TestALongMessageKeepsItsLink(t *testing.T) {
	service := &discord.Service{Config: &discord.Config{SplitLines: true}}
	text := prepareText(service, linkedMessage(100))
	if len(text) > discord.ChunkSize || strings.Count(text, annasConsole) != 1 {
		t.Errorf("%d bytes: %s", len(text), text)
	}
	contains(t, text[:1024], listLink+"\n") // PagerDuty gets no more than this.
	contains(t, fmt.Sprint(discord.CreateItemsFromPlain(text, service.Config.SplitLines)), listLink)
}

func TestATicketIsLinkedForTechniciansOnly(t *testing.T) {
	sink := newMailSink(t, "none", "")
	host, requests := listen(t)
	c := alone(t, sink.settings+fmt.Sprintf(`receivers:
- {name: linked, webhook: "http://%[1]s/linked", tickets: true, console: "https://anna.example"}
- {name: plain, webhook: "http://%[1]s/plain", tickets: true}
routes: [to: [linked, plain]]`, host))
	ticket := &deskv1.Ticket{Id: "T-1", Opening: &deskv1.TicketEvent{Mail: "bob@example.com"}, Timeline: []*deskv1.TicketEvent{{Id: "2", Kind: "answer"}}}
	answer, err := c.tickets(t, fleet.UnfilteredHeader).Notify(t.Context(), &deskv1.TicketNotice{Ticket: ticket, Closed: []bool{false}})
	if !answer.GetDone() {
		t.Fatal(answer, err)
	}
	bodies := map[string]string{}
	for range 2 {
		r := <-requests
		bodies[r.URL.Path] = r.body
	}
	contains(t, bodies["/linked"], `"url":"`+annasConsole+`#/tickets/T-1"`)
	contains(t, bodies["/plain"], `"critical":false}`)
	if text := mailText(t, <-sink.mails); strings.Contains(text, "anna.example") {
		t.Errorf("the requester got a link: %s", text)
	}
}
