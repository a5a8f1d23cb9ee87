//go:build linux

package system

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
)

// sees waits until a query finds series of these machines and no others.
func (o *daemon) sees(query string, want ...string) {
	o.mesh.t.Helper()
	until(o.mesh.t, timeout, o.name+" reads "+query+" of "+strings.Join(want, ", "), func() bool {
		var data struct {
			Result []struct{ Metric struct{ Device string } }
		}
		var got []string
		err := json.Unmarshal([]byte(o.run("--json", "query", query).Stdout), &data)
		for _, series := range data.Result {
			got = append(got, series.Metric.Device)
		}
		slices.Sort(got)
		return err == nil && slices.Equal(got, want)
	})
}

func TestTechniciansReadOnlyTheirMachines(t *testing.T) {
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	till := m.join(hq, "till")
	m.join(hq, "laptop", "--owner-device")
	anna := m.join(hq, "anna", "--role", "technician")
	hq.sees("warren_load1", "anna", "hq", "till") // a private machine has none
	anna.sees("warren_load1")

	const admins = `{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"]}`
	hq.apply(`{"grants": [` + admins + `,
		{"src": ["anna"], "dst": ["till"], "verbs": ["view"]},
		{"src": ["anna"], "dst": ["hq"], "verbs": ["ping"]}]}`)
	anna.sees("warren_load1", "till")
	until(t, timeout, "anna finds the till by its inventory, and no other", func() bool {
		found := read[[]struct{ Name string }](anna, "devices", `device.os.name != ""`)
		return len(found) == 1 && found[0].Name == "till"
	})
	till.refused(3, "no technician works from this machine", "query", "warren_load1")

	hq.apply(`{"grants": [` + admins + `]}`)
	anna.sees("warren_load1")
	hq.stop()
	anna.refused(6, "no controller answers", "query", "warren_load1")
}

// webhook keeps the states that it was told, in order.
type webhook struct {
	mu   sync.Mutex
	told []string
}

func (h *webhook) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var body struct{ Status string }
	_ = json.NewDecoder(r.Body).Decode(&body) // leaves a state that nobody expects
	h.mu.Lock()
	defer h.mu.Unlock()
	h.told = append(h.told, body.Status)
}

// states leaves out the repeats that the death of a sender may cause.
func (h *webhook) states() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Join(slices.Compact(slices.Clone(h.told)), ", ")
}

func TestHistoryAndAlertsOutliveTheLeader(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	till := m.join(hq, "till")
	const history = `count_over_time(warren_load1{device="till"}[1h])`
	hq.sees(history, "till")
	hook := &webhook{}
	server := httptest.NewServer(hook)
	defer server.Close()
	hq.signs(`{groups: [{name: shop, rules: [{alert: TillDown, expr: 'warren_up{device="till"} == 0'}]}]}`, "alerts", "rules")
	hq.signs("receivers:\n  - name: desk\n    webhook: "+server.URL+"\nroutes:\n  - to: [desk]\n", "alerts", "notify")

	// Controllers that come later get the history, and the sealed receivers.
	others := m.grow(hq, "hq-2", "hq-3")
	for _, o := range others {
		o.sees(history, "till")
		o.sees("warren_up == 1", "hq", "hq-2", "hq-3", "till")
	}
	till.crash()
	until(t, 45*time.Second, "the webhook hears of the dead machine", func() bool { return strings.HasSuffix(hook.states(), "firing") })
	for _, o := range others {
		o.sees("warren_up == 0", "till")
	}
	hq.crash()
	others[0].sees(history, "till")
	till.up()
	until(t, timeout, "the webhook hears that it is back", func() bool { return strings.HasSuffix(hook.states(), "firing, resolved") })
}

// nextReading waits until the machine's own /metrics has a reading after the one
// given. A reading is known by the uptime in it.
func (o *daemon) nextReading(after float64) (uptime float64) {
	o.mesh.t.Helper()
	local := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(o.dir, "warren.sock"))
	}}}
	defer local.CloseIdleConnections()
	until(o.mesh.t, timeout, o.name+" takes a reading", func() bool {
		res, err := local.Get("http://warren.sock/metrics")
		if err != nil {
			return false
		}
		defer res.Body.Close()
		text, _ := io.ReadAll(res.Body)
		_, rest, _ := strings.Cut(string(text), "\nwarren_uptime_seconds ")
		_, err = fmt.Sscan(rest, &uptime)
		return err == nil && uptime > after
	})
	return uptime
}

// holdsOnce waits until a controller has these readings of the till, and checks that
// it has none twice or out of order.
func (o *daemon) holdsOnce(want ...float64) {
	o.mesh.t.Helper()
	var got []float64
	until(o.mesh.t, timeout, fmt.Sprint(o.name, " has the readings ", want), func() bool {
		var data struct{ Result []struct{ Values [][2]any } }
		err := json.Unmarshal([]byte(o.run("--json", "query", `warren_uptime_seconds{device="till"}[1h]`).Stdout), &data)
		got = nil
		for _, series := range data.Result {
			for _, point := range series.Values {
				uptime, _ := strconv.ParseFloat(fmt.Sprint(point[1]), 64)
				got = append(got, uptime)
			}
		}
		return err == nil && !slices.ContainsFunc(want, func(uptime float64) bool { return !slices.Contains(got, uptime) })
	})
	if !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) != len(got) {
		o.mesh.t.Errorf("%s has the readings %v", o.name, got)
	}
}

// prints waits until a verb's output has some words, and gives all of it.
func (o *daemon) prints(words string, args ...string) (out string) {
	o.mesh.t.Helper()
	until(o.mesh.t, timeout, fmt.Sprintf("%s: %q prints %q", o.name, args, words), func() bool {
		out = o.run(args...).Stdout
		return strings.Contains(out, words)
	})
	return out
}

// tamperedMachine starts the program in namespaces with another admin and host name.
const tamperedMachine = `#!/bin/sh -e
{ cat /etc/passwd; echo eve:x:0:0::/:/bin/sh; } >"$0.passwd"
exec unshare --mount --uts sh -ec '
	mount --bind "$0.passwd" /etc/passwd
	echo =cmd >/proc/sys/kernel/hostname
	exec "$@"' "$0" '%s' "$@"
`

func TestWhatACutOffMachineSawReachesEveryControllerOnce(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	needtest.Root(t)
	m := newMesh(t)
	write := func(path, text string, mode os.FileMode) {
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	tampered := filepath.Join(m.dir, "tampered")
	write(tampered, fmt.Sprintf(tamperedMachine, m.exe), 0o700)
	hq := m.found()
	till := m.join(hq, "till")
	hq.prints("root", "device", "till", "--accounts")
	hq.sees(`warren_uptime_seconds{device="till"}`, "till")
	before := till.nextReading(0)
	till.stop()
	hq.crash()

	// With no controller to tell, the machine is changed, measures, and is killed.
	write(filepath.Join(till.dir, "warren.yaml"), "sample-seconds: 5\n", 0o600)
	till.exe = tampered
	till.up()
	cutOff := till.nextReading(before)
	last := till.nextReading(cutOff) // so the one before is in the outbox
	till.crash()
	till.up()
	restarted := till.nextReading(last)

	knowsAll := func(o *daemon) {
		t.Helper()
		o.holdsOnce(before, cutOff, restarted)
		const event = "admin user eve appeared"
		if events := o.prints(event, "device", "till", "--events"); strings.Count(events, event) != 1 {
			t.Errorf("%s has the events:\n%s", o.name, events)
		}
		o.prints("till", "devices", `device.accounts.exists(a, a.admin && a.name == "eve")`)
		o.prints(",'=cmd,", "report", "inventory", "till", "--format", "csv")
	}
	hq.up()
	knowsAll(hq)
	hq.prints("NewAdmin", "alerts", "--device", "till")

	// A controller answers from its own copy, which only hq can have filled.
	till.crash()
	hq.leads()
	late := m.join(hq, "hq-2", "--role", "controller")
	knowsAll(late)
	hq.crash()
	knowsAll(late)
}
