package notify

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	fleetv1 "warren/api/warren/fleet/v1"
)

// everything is only ever parsed.
const everything = `# the old password was SECRET
timezone: Europe/Berlin
heartbeat: {url: "https://beat.invalid/SECRET", every: 5m}
smtp:
  server: mail.invalid:587
  from: Büro <warren@example.com>
  username: warren
  password: &password SECRET # SECRET
receivers:
  - {name: desk, mail: [ann@example.com, bob@example.com]}
  - {name: hook, webhook: "https://ann:SECRET@hook.invalid/SECRET?SECRET", token: *password}
  - {name: teams, teams: "https://flow.invalid/run?sig=SECRET"}
  - {name: ntfy, url: "ntfy://ntfy.invalid/SECRET"}
  - {name: slack, url: "slack://hook:T00000000-B00000000-SECRETSECRETSECRETSECRET@webhook"}
  - {name: telegram, url: "telegram://12345:SECRET@telegram?chats=-100"}
  - {name: matrix, url: "matrix://warren:SECRET@matrix.invalid/?rooms=ops"}
routes:
  - {to: [desk, hook, teams, ntfy, slack, telegram], days: mon-fri, hours: 08:00-18:00}
`

func mustParse(t *testing.T, file string) (*settings, *fleetv1.CheckReceiversResponse) {
	t.Helper()
	s, result := parseFile([]byte(file), parserEnv{})
	if s == nil {
		t.Fatal(result.GetErrors())
	}
	return s, result
}

func TestSecretsAreHidden(t *testing.T) {
	_, result := mustParse(t, everything)
	if strings.Contains(result.String(), "SECRET") {
		t.Error(result.GetRedacted())
	}
	contains(t, result.GetRedacted(), "https://hook.invalid/<hidden>", "slack://<hidden>", "ann@example.com")
	contains(t, fmt.Sprint(result.GetWarnings()), `no route leads to receiver "matrix"`)
	s, again := parseFile([]byte(result.GetRedacted()), parserEnv{})
	if s != nil {
		t.Fatal("a file with hidden secrets was accepted")
	}
	for _, e := range again.GetErrors() {
		contains(t, e.GetMessage(), "put the real value back")
	}
	if _, result := mustParse(t, deskOnly); result.GetRedacted() != deskOnly {
		t.Errorf("a file without secrets became:\n%s", result.GetRedacted())
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	_, want := mustParse(t, everything)
	windows := "\ufeff" + strings.ReplaceAll(everything, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(windows)))
	for _, file := range []string{windows, string(wide), "---\n" + everything + "---\n"} {
		if _, got := mustParse(t, file); got.GetRedacted() != want.GetRedacted() {
			t.Errorf("%.20q was read as:\n%s", file, got.GetRedacted())
		}
	}
}

func TestValuesAsPeopleTypeThem(t *testing.T) {
	s, result := mustParse(t, `timezone: UTC
receivers: [{name: help, desk: TRUE}]
routes:
  - to: help
    after: 15 min
    hours: 8:00 – 18:00
    days: Mon–Wed, Fri
    severity: warning, critical
`)
	r := s.receiverNamed("help").routes[0]
	got := fmt.Sprint(r.escalateAfter, r.from, r.until, r.days, r.severities, result.GetWarnings())
	if want := "15m0s 480 1080 [Monday Tuesday Wednesday Friday] [warning critical] []"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

const (
	oauthFile       = "smtp:\n  server: mail.invalid:587\n  from: a@example.com\n  oauth2: {"
	oauthClientFile = oauthFile + "client_id: a, client_secret: SECRET, token_url: 'https://login.invalid/'}"
)

var mistakes = map[string]string{
	"":                                  "0: the file is empty",
	strings.Repeat("#", maxFileBytes+1): "larger than 64 KiB",
	"receivers:\n\t- name: desk":        "2: this line is indented with a tab",
	"receivers: B\xfcro":                "save it as UTF-8",
	"```yaml\n" + deskOnly:              "1: this line is a Markdown code fence",
	"timezone:\u00a0UTC\n" + deskOnly:   "1: this line has a non-breaking space",
	"recievers: []":                     `1: unknown key "recievers"`,
	"smtp: {password:SECRET}":           "1: unknown key;",
	"smtp: {password: *SECRET}":         "put it in quotes",
	"timezone: Berlin":                  "1: unknown time zone",
	deskOnly + "---\n" + deskOnly:       "6: a second YAML document",
	deskOnly + "routes: []":             `6: "routes" is given twice`,
	deskOnly + "  - to: dsk":            `6: there is no receiver named "dsk"`,
	deskOnly + "  - site: x":            `6: "to" is missing`,
	deskOnly + "    site:":              "6: expected at least one value",
	deskOnly + "    after: 15":          "6: expected a duration",
	deskOnly + "    days: sat":          "5: days and hours need a time zone",

	deskOnly + "    hours: 8-18\ntimezone: UTC":                 "6: expected hours",
	deskOnly + "    days: mo-fr\ntimezone: UTC":                 "6: expected days",
	"receivers: [{name: a}]":                                    "exactly one of",
	"receivers: [{name: a, mail: a@example.com}]":               "mail needs a server",
	"receivers: [{name: a, webhook: SECRET}]":                   "starts with https://",
	"receivers: [{name: a, webhook: 'http://a.invalid:/'}]":     "needs a port",
	"receivers: [{name: a, webhook: 'http://[fe80::1]/'}]":      "link-local",
	"receivers: [{name: a, url: 'ntfy://[fe80::1]/SECRET'}]":    "link-local",
	"receivers: [{name: a, url: 'SECRET://x'}]":                 "unknown service",
	"receivers: [{name: a, url: 'telegram://SECRET@telegram'}]": "not a valid telegram URL",
	"receivers: [{name: a, url: 'opsgenie://SECRET'}]":          "not a valid opsgenie URL",

	"smtp: {server: 'mail.invalid:25', from: a@example.com, username: a, password: SECRET, tls: none}": "never sent unencrypted",

	oauthFile + "client_id: a, client_secret: SECRET}":                                     `"token_url" is missing`,
	oauthFile + "client_id: a, client_secret: SECRET, token_url: 'http://login.invalid/'}": "never sent unencrypted",
	oauthClientFile + "\n  tls: none":                                                      "never sent unencrypted",
	oauthClientFile + "\n  password: SECRET":                                               "either a password or oauth2",
}

func TestMistakesAreNamedWithTheirLine(t *testing.T) {
	for file, want := range mistakes {
		s, result := parseFile([]byte(file), parserEnv{})
		if s != nil || strings.Contains(result.String(), "SECRET") {
			t.Errorf("%.80q gives %v", file, result)
			continue
		}
		contains(t, fmt.Sprintf("%d: %s", result.GetErrors()[0].GetLine(), result.GetErrors()[0].GetMessage()), want)
	}
}

func FuzzReceivers(f *testing.F) {
	f.Add([]byte(everything))
	for file := range mistakes {
		f.Add([]byte(file))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		if s, result := parseFile(file, parserEnv{}); (s == nil) != (len(result.GetErrors()) > 0) || (s == nil) != (result.GetRedacted() == "") {
			t.Errorf("settings %v with %v", s, result)
		}
	})
}

func TestRoutes(t *testing.T) {
	alert := fires("disk", func(a *fleetv1.Alert) { a.Site, a.Customer = "berlin", "acme" })
	for _, c := range []struct {
		route, utc string // 2 January and 3 July 2026 are Fridays
		want       bool
	}{
		{"severity: [warning, critical], site: Berlin, customer: acme, alert: DiskFull", "01-02 12:00", true},
		{"severity: warning", "01-02 12:00", false},
		{"site: paris", "01-02 12:00", false},
		{"customer: other", "01-02 12:00", false},
		{"alert: MachineDown", "01-02 12:00", false},
		{"hours: 8:00-18:00", "01-02 06:59", false},
		{"hours: 8:00-18:00", "01-02 07:00", true},
		{"hours: 8:00-18:00", "07-03 06:00", true},
		{"hours: 8:00-18:00", "01-02 17:00", false},
		{"hours: 8:00-18:00, timezone: UTC", "01-02 17:00", true},
		{"days: mon-fri", "01-02 23:00", false},
		{"days: Saturday-mon", "01-04 12:00", true},
		{"days: fri, hours: 22:00-06:00", "01-02 02:00", false},
		{"days: fri, hours: 22:00-06:00", "01-02 22:00", true},
		{"days: fri, hours: 22:00-06:00", "01-03 02:00", true},
	} {
		s, _ := mustParse(t, strings.Replace(deskOnly, "to: [desk]", "{to: desk, "+c.route+"}\ntimezone: Europe/Berlin", 1))
		now, _ := time.Parse(time.DateTime, "2026-"+c.utc+":00")
		if got := s.receivers[0].routedNotice(alert, now) != nil; got != c.want {
			t.Errorf("{%s} at %s UTC matches: %t", c.route, c.utc, got)
		}
	}
}

func TestCustomerHearsOnlyOfItsOwnMachines(t *testing.T) {
	s, _ := mustParse(t, deskOnly+"    customer: acme")
	got := fmt.Sprint(s.receivers[0].routedNotice(&fleetv1.Alert{
		Summary: "till and theirs are down", Annotations: map[string]string{"description": "theirs too"},
		Machines: []*fleetv1.AlertMachine{{Device: "till", Customer: "acme"}, {Device: "theirs", Customer: "other"}},
	}, time.Now()))
	contains(t, got, "till is down")
	if strings.Contains(got, "theirs") {
		t.Error(got)
	}
}

func TestOtherFormatsAreNamedInOneSentence(t *testing.T) {
	const alertmanager = "this is a configuration file of Prometheus Alertmanager, not a receivers file"
	for file, want := range map[string]string{
		"global: {smtp_auth_password: SECRET}\nroute: {receiver: team, group_by: [job]}\nreceivers: [{name: team, email_configs: [{to: a@example.com}]}]": alertmanager,
		"route: {receiver: nobody}\nreceivers: [{name: nobody}]":     alertmanager,
		"receivers: [{name: a, slack_configs: [{api_url: SECRET}]}]": alertmanager,
		"global: {}\nscrape_configs: []":                             "a Prometheus server",
		"apiVersion: monitoring.coreos.com/v1\nkind: PrometheusRule": "a Kubernetes manifest",
		"groups: []": "for warren alerts rules",
		strings.Replace(deskOnly, "routes", "route", 1): `unknown key "route"`,
	} {
		if _, result := parseFile([]byte(file), parserEnv{}); len(result.GetErrors()) != 1 || !strings.Contains(result.GetErrors()[0].GetMessage(), want) {
			t.Errorf("%q gives %v", file, result)
		}
	}
}
