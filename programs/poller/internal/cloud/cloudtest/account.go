package cloudtest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

// Account is an open source of virtual machines.
type Account struct {
	kind.DeviceSet
	kind.Source
	T testing.TB
	// Records are the values that the last order has passed to kind.Order.Record.
	Records []bool
}

// Open opens a source.
func Open(t testing.TB, k kind.Kind, d kindtest.Device) *Account {
	t.Helper()
	s := d.Source(t, k)
	p, err := k.Open(s)
	if err != nil {
		t.Fatal(err)
	}
	return &Account{DeviceSet: p.(kind.DeviceSet), Source: s, T: t}
}

// ExpectOnline polls, and ends the test unless the source is online.
func (a *Account) ExpectOnline() *kind.Reading {
	a.T.Helper()
	r, err := kindtest.Poll(a.T, a.DeviceSet)
	if err != nil {
		a.T.Fatal(err)
	}
	return r
}

// ExpectOffline polls, and expects an error that contains text.
func (a *Account) ExpectOffline(text string) {
	a.T.Helper()
	if _, err := kindtest.Poll(a.T, a.DeviceSet); err == nil || !strings.Contains(err.Error(), text) {
		a.T.Errorf("the poll ends with %v, want an error with %q", err, text)
	} else if kind.Redact(err.Error(), a.Source.Secret) != err.Error() || len(err.Error()) > 256 {
		a.T.Errorf("the error holds the secret or is too long to show: %v", err)
	}
}

// Machine holds everything that is reported about one virtual machine.
type Machine struct {
	kind.Status
	*fleetv1.Inventory
	Values map[string]float64
	// Events are the summaries of its events.
	Events []string
	// Problems is the result of the function Problems.
	Problems string
}

// Machine reads one virtual machine, and takes its events.
func (a *Account) Machine(key string) Machine {
	a.T.Helper()
	if !slices.Contains(a.Devices.Keys(), key) {
		a.T.Fatalf("there is no machine %s among %q", key, a.Devices.Keys())
	}

	r := kind.NewReading()
	m := Machine{Status: a.Read(key, r)}
	kindtest.CheckReading(a.T.(*testing.T), r, "")

	m.Inventory = r.Inventory
	m.Values = kindtest.Values(r)
	m.Problems = Problems(r)
	for _, e := range r.Events {
		m.Events = append(m.Events, e.GetSummary())
	}
	return m
}

// ExpectState reads a machine, and checks that "STATE: REASON" begins with want. The state is
// "online", "offline", "unknown", or "stopped" for a machine that is offline without an alert.
func (a *Account) ExpectState(key, want string) Machine {
	a.T.Helper()
	m := a.Machine(key)
	state := strings.ToLower(strings.TrimPrefix(m.State.String(), "POLL_STATE_"))
	if m.Stopped && state == "offline" {
		state = "stopped"
	}

	if got := state + ": " + m.Reason; !strings.HasPrefix(got, want) {
		a.T.Errorf("%s is %q, want %q", key, got, want)
	}
	return m
}

// Order returns an order. Words of the form --NAME=VALUE become options, and the others arguments.
func (a *Account) Order(key, action string, words ...string) kind.Order {
	a.Records = nil
	o := kind.Order{Action: action, Key: key, Options: map[string]string{}, Record: func(_ context.Context, sent bool) error {
		a.Records = append(a.Records, sent)
		return nil
	}}

	for _, word := range words {
		if name, value, _ := strings.Cut(word, "="); strings.HasPrefix(name, "--") {
			o.Options[name[2:]] = value
		} else {
			o.Args = append(o.Args, word)
		}
	}
	return o
}

// ExpectSuccess carries out an order, which has to succeed with an outcome that contains text.
func (a *Account) ExpectSuccess(o kind.Order, text string) {
	a.T.Helper()
	if outcome, err := a.Carry(a.T.Context(), o); err != nil || !strings.Contains(outcome, text) {
		a.T.Fatalf("%s of %s: %q, %v; want %q", o.Action, o.Key, outcome, err, text)
	}
}

// ExpectFailure carries out an order, which has to fail with an error that contains text.
func (a *Account) ExpectFailure(o kind.Order, text string) {
	a.T.Helper()
	if outcome, err := a.Carry(a.T.Context(), o); err == nil || !strings.Contains(err.Error(), text) {
		a.T.Fatalf("%s of %s: %q, %v; want an error with %q", o.Action, o.Key, outcome, err, text)
	}
}

// Unread returns the sections of a reading that were not read, each on a line with its reason.
func Unread(r *kind.Reading) (text string) {
	for _, u := range r.Inventory.GetUnread() {
		text += u.GetSection() + ": " + u.GetReason() + "\n"
	}
	return text
}

// Problems returns the problems of a reading, each on a line after its severity.
func Problems(r *kind.Reading) (text string) {
	for _, s := range r.Series {
		if s.GetName() == series.DeviceProblem {
			text += fmt.Sprintln(s.GetValue(), s.GetLabels()[1])
		}
	}
	return text
}

// KnownDevice returns the record that a controller would have of a machine in its current state.
func (a *Account) KnownDevice(key string) *agentlessv1.KnownDevice {
	a.T.Helper()
	m := a.Machine(key)
	m.Origin = &fleetv1.Origin{Key: key, Name: m.Name}
	return &agentlessv1.KnownDevice{Inventory: m.Inventory}
}

// Serve runs a server until the test ends, and returns its URL.
func Serve(t testing.TB, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// CheckBadReplies checks the errors that a kind gives for servers that answer every call badly.
// deviceAt returns the source for a server's URL.
func CheckBadReplies(t *testing.T, k kind.Kind, deviceAt func(url string) kindtest.Device) {
	for name, c := range map[string]struct {
		status     int
		body, want string
	}{
		"no body":    {200, "", "malformed; check"},
		"login page": {200, "<html><body>Sign in</body></html>", "malformed; check"},
		"cut JSON":   {200, `{"data":[{"vmid":100,"type":"qemu"`, "malformed; check"},
		"cut XML":    {200, `<DescribeInstancesResponse><reservationSet>`, "malformed; check"},
		"no list":    {200, `{"data":null}`, "malformed; check"},
		"deep JSON":  {200, strings.Repeat("[", 1<<20), "malformed; check"},
		"deep XML":   {200, strings.Repeat("<a>", 1<<20), "malformed; check"},
		"huge":       {200, "", "longer than 32 MiB"},
		"not found":  {404, "", "404 Not Found; check"},
		"redirect":   {302, "", "302 Found; check"},
		"broken":     {502, "", "502 Bad Gateway; check"},
		"throttled":  {429, "", "poll less often"},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "throttled" {
				waittest.Long(t)
			}
			Open(t, k, deviceAt(Serve(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Location", "/elsewhere")
				w.WriteHeader(c.status)
				fmt.Fprint(w, c.body)
				for err := error(nil); name == "huge" && err == nil; {
					_, err = io.WriteString(w, strings.Repeat(" ", 1<<20))
				}
			}))).ExpectOffline(c.want)
		})
	}
}
