package redfish_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/redfish"
)

const (
	sessions = "/redfish/v1/SessionService/Sessions"
	password = "opensesame"
)

// standIn imitates a management controller: it serves answers by their paths, and adds
// logins and power.
type standIn struct {
	*httptest.Server
	t *testing.T

	mu                  sync.Mutex
	answers             map[string]string
	noBasic, noSessions bool
	// takes are the reset types that it knows; all, if there are none.
	takes []string
	// before may answer a request in its place. It is called without the lock.
	before          func(http.ResponseWriter, *http.Request) bool
	open            map[string]bool
	logins, refused int
	resets          []string
}

// invented is a small server. A link is written >PATH, and ~ is the root.
func invented() map[string]string {
	return map[string]string{
		"~":         `{"Systems": >~/Systems/, "Chassis": >~/Chassis, "Links": {"Sessions": >~/SessionService/Sessions}}`,
		"~/Systems": `{"Members": [>~/Systems/1/]}`,
		"~/Systems/1": `{"@odata.id": "~/Systems/1", "Manufacturer": "Acme", "Model": "Rack\u001b[2J 9000", "SerialNumber": 4711, "PowerState": "On", "Status": {"Health": "OK"},
			"LogServices": >~/Logs, "Storage": >~/Storage, "Actions": {"#ComputerSystem.Reset": {"target": "~/Reset", "@Redfish.ActionInfo": "~/ResetInfo"}}}`,
		"~/Chassis":   `{"Members": [>~/Chassis/1]}`,
		"~/Chassis/1": `{"Thermal": >~/Thermal, "Power": >~/Power}`,
		"~/Thermal":   `{"Temperatures": [{"Name": "CPU", "ReadingCelsius": 40, "Status": {"Health": "OK"}}]}`,
		"~/Power":     `{"PowerControl": [{"PowerConsumedWatts": 200}], "PowerSupplies": [{"Name": "PSU", "Status": {"Health": "OK"}}]}`,
		"~/Storage":   `{"Members": [{"Id": "1", "Drives": [>~/Drive]}]}`,
		"~/Drive":     `{"Name": "Bay 1", "FailurePredicted": true, "Status": {"Health": "OK"}}`,
		"~/Logs":      `{"Members": [{"Id": "Audit", "Entries": >~/Audit}, {"Id": "Sel", "Entries": >~/Entries}]}`,
		"~/Entries":   `{"Members": []}`,
	}
}

func newStandIn(t *testing.T, changes map[string]string) *standIn {
	s := &standIn{t: t, answers: map[string]string{}, open: map[string]bool{}}
	s.set(invented())
	s.set(changes)
	s.Server = httptest.NewUnstartedServer(s)
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

func (s *standIn) with(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *standIn) set(answers map[string]string) {
	s.with(func() {
		for path, answer := range answers {
			s.answers[strings.Replace(path, "~", "/redfish/v1", 1)] = strings.ReplaceAll(linked.ReplaceAllString(answer, `{"@odata.id": "$1"}`), "~", "/redfish/v1")
		}
	})
}

var linked = regexp.MustCompile(`>([^,\]} ]+)`)

func (s *standIn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var before func(http.ResponseWriter, *http.Request) bool
	s.with(func() { before = s.before })
	if before != nil && before(w, r) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var body struct{ UserName, Password, ResetType string }
	_ = json.NewDecoder(r.Body).Decode(&body) // most requests have none
	path := strings.TrimSuffix(r.URL.RequestURI(), "/")
	_, given, basic := r.BasicAuth()
	switch {
	case path == sessions && s.noSessions:
		w.WriteHeader(http.StatusMethodNotAllowed)
	case path == sessions && body.Password == password:
		s.logins++
		token := fmt.Sprint(s.logins)
		s.open[token] = true
		w.Header().Set("X-Auth-Token", token)
		w.Header().Set("Location", "https://bmc.invalid"+sessions+"/"+token)
		w.WriteHeader(http.StatusCreated)
	case path != "/redfish/v1" && !s.open[r.Header.Get("X-Auth-Token")] && (s.noBasic || !basic || given != password):
		s.refused++
		w.WriteHeader(http.StatusUnauthorized)
	case r.Method == http.MethodDelete:
		delete(s.open, strings.TrimPrefix(path, sessions+"/"))
	case r.Method == http.MethodPost && strings.HasSuffix(path, "Reset"):
		s.reset(w, body.ResetType)
	case s.answers[path] == "":
		w.WriteHeader(http.StatusNotFound)
	default:
		fmt.Fprint(w, s.answers[path])
	}
}

func (s *standIn) reset(w http.ResponseWriter, resetType string) {
	if len(s.takes) > 0 && !slices.Contains(s.takes, resetType) {
		http.Error(w, `{"error": {"message": "Not in the list."}}`, http.StatusBadRequest)
		return
	}
	s.resets = append(s.resets, resetType)
	if power := map[string]string{"On": "On", "ForceOff": "Off"}[resetType]; power != "" {
		const system = "/redfish/v1/Systems/1"
		s.answers[system] = regexp.MustCompile(`"PowerState": ?"\w+"`).ReplaceAllString(s.answers[system], `"PowerState": "`+power+`"`)
	}
	w.WriteHeader(http.StatusNoContent)
}

func (s *standIn) device() kindtest.Device {
	return kindtest.Device{Target: s.URL, Secret: password, Options: map[string]string{"username": "root", "insecure": "true"}}
}

func (s *standIn) prober() kind.Prober { return kindtest.Open(s.t, redfish.Kind(), s.device()) }

// poll also gives the sections that were not read.
func (s *standIn) poll(p kind.Prober) (r *kind.Reading, unread string) {
	s.t.Helper()
	r, err := kindtest.Poll(s.t, p)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, u := range r.Inventory.GetUnread() {
		unread = strings.TrimSpace(unread + " " + u.GetSection())
	}
	return r, unread
}
