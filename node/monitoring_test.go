//go:build linux

package node_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// sees waits until a query finds series of these machines and no others.
func (o *daemon) sees(query string, want ...string) {
	o.mesh.t.Helper()
	until(o.mesh.t, patience, o.name+" reads "+query+" of "+strings.Join(want, ", "), func() bool {
		var data struct {
			Result []struct{ Metric struct{ Device string } }
		}
		var got []string
		err := json.Unmarshal([]byte(o.run("--json", "query", query).out), &data)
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
	until(t, patience, "anna finds the till by its inventory, and no other", func() bool {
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
	until(t, patience, "the webhook hears that it is back", func() bool { return strings.HasSuffix(hook.states(), "firing, resolved") })
}
