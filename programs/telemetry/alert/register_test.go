package alert

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

func notice(date string) *fleetv1.Deadline {
	return &fleetv1.Deadline{Kind: "notice", Customer: "acme", Table: "contracts", Row: "r1", Name: "Fibre", Date: date, Days: 11}
}

func (c *controller) digest(confirmed bool, all ...*fleetv1.Deadline) {
	c.engine.ApplyRegister(&fleetv1.RegisterDigest{Confirmed: confirmed, Deadlines: all})
}

// registerReaders lets ann read every register, and bob that of acme. eve reads every machine, and no register.
func (c *controller) registerReaders() {
	c.roster.Readers[0].AllRegisters, c.roster.Readers[1].Registers = true, []string{"acme"}
	c.roster.Readers = append(c.roster.Readers, &fleetv1.Reader{Node: idOf("eve"), Name: "eve", All: true})
}

func (c *controller) listed(name string) *fleetv1.ListAlertsResponse {
	return must(c.as(name).List(c.t.Context(), &fleetv1.ListAlertsRequest{}))
}

func TestDueIsAStateThatOnlyConfirmedRowsEnd(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.registerReaders()
		c.rules(`{alert: Own, expr: "vector(0) > 1"}`)
		c.digest(false, notice("2027-01-26"))
		c.pass(5*time.Second, "firing: Notice for Fibre must be given by 2027-01-26")
		first := c.only()
		if first.Row != "contracts/r1" || first.Customer != "acme" || strings.Contains(fmt.Sprint(first.Labels), "Fibre") {
			t.Errorf("the alert is %v", first)
		}
		c.silence("bob", fleetv1.SilenceKind_SILENCE_KIND_ACKNOWLEDGEMENT, 0, &fleetv1.Silence{Alert: first.Id, Since: first.Since})

		c.stop()
		c.start()
		c.pass(time.Minute)
		c.digest(false)
		c.pass(time.Minute)
		if a := c.only(); a.State != stateFiring || !a.Stale || a.Since != first.Since || a.AcknowledgedBy != "bob" {
			t.Errorf("after a restart without rows: %v", a)
		}
		c.digest(true)
		c.pass(5*time.Second, "resolved: Notice for Fibre must be given by 2027-01-26")
		c.digest(true, notice("2028-01-26"))
		c.pass(5*time.Second, "firing: Notice for Fibre must be given by 2028-01-26")
		if a := c.listed("ann").Alerts[0]; a.AcknowledgedBy != "" {
			t.Errorf("the next term is acknowledged: %v", a)
		}
	})
}

func TestTheRegistersAlertsGoByTheRightToReadIt(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.registerReaders()
		c.digest(true, notice("2027-01-26"), &fleetv1.Deadline{Kind: fleet.UnknownDate, Table: "contracts", Row: "r2", Name: "Lease", Missing: []string{"start"}})
		c.pass(time.Minute, "firing: Notice for Fibre must be given by 2027-01-26", "firing: The deadline of Lease is unknown: it needs start")
		for name, want := range map[string]int{"ann": 2, "bob": 1, "eve": 0} {
			if r := c.listed(name); len(r.Alerts) != want || int(r.Firing) != want {
				t.Errorf("%s is shown %v", name, r)
			}
		}
		mux, w := http.NewServeMux(), httptest.NewRecorder()
		c.engine.RegisterPrometheus(mux)
		req := httptest.NewRequest(http.MethodGet, "/api/v1/alerts", nil)
		req.Header.Set(fleet.CallerHeader, idOf("eve"))
		mux.ServeHTTP(w, req)
		if w.Code != http.StatusOK || strings.Contains(w.Body.String(), "Register") {
			t.Errorf("the Prometheus API says %s", w.Body)
		}
		evaluator := rule.Evaluator{Engine: c.engine.cfg.Query, Storage: c.store}
		if stored := must(evaluator.Query(t.Context(), `{alertname=~"Register.*"}`, time.Now())); len(stored) > 0 {
			t.Errorf("series were stored: %v", stored)
		}

		id := c.listed("bob").Alerts[0].Id
		c.silence("ann", fleetv1.SilenceKind_SILENCE_KIND_MAINTENANCE, time.Hour, &fleetv1.Silence{})
		for _, author := range [][2]string{{"eve", ""}, {"bob", "bob"}} {
			c.silence(author[0], fleetv1.SilenceKind_SILENCE_KIND_SILENCE, time.Hour, &fleetv1.Silence{Alert: id, Register: new("acme")})
			c.pass(5 * time.Second)
			if c.listed("bob").Alerts[0].SilencedBy != author[1] {
				t.Errorf("after the silence of %s: %v", author[0], c.listed("bob"))
			}
		}

		c.roster.Documents = append(c.roster.Documents, &fleetv1.Document{Kind: fleet.ThresholdsDocument, Body: must(proto.Marshal(&fleetv1.Adjustments{
			Adjustments: []*fleetv1.Adjustment{{Rule: rule.DueUnknown, Off: true}},
		}))})
		c.pass(time.Minute, "resolved: The deadline of Lease is unknown: it needs start (switched off)")
	})
}

func TestARowThatIsOnlyCountedIsNotReportedAsDone(t *testing.T) {
	story(t, func(_ *testing.T, c *controller) {
		c.digest(true, notice("2027-01-26"))
		c.pass(5*time.Second, "firing: Notice for Fibre must be given by 2027-01-26")
		rest := notice("2027-01-20")
		rest.Count = 7
		c.digest(true, rest)
		c.pass(5*time.Second, "firing: Further notice deadlines are due: 7, the first on 2027-01-20", "resolved: Notice for Fibre must be given by 2027-01-26 (grouped)")
	})
}

func TestACriticalComponentRaisesTheSameAlert(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.registerReaders()
		c.rules(`{alert: Full, expr: "` + series.ServiceFailed + ` > 0", labels: {severity: warning}, annotations: {summary: failed}}`)
		c.reports("web", series.ServiceFailed, "cron", 1)
		c.pass(time.Minute, "firing: failed")
		before := c.only()
		impact := &fleetv1.DeviceImpact{Critical: true, Operations: []*fleetv1.AffectedOperation{{Name: "Billing", Customer: "acme"}, {Name: "Payroll"}}}
		c.engine.ApplyRegister(&fleetv1.RegisterDigest{Impacts: map[string]*fleetv1.DeviceImpact{idOf("web"): impact}})
		c.pass(time.Minute)
		for name, want := range map[string]int{"ann": 2, "bob": 1, "eve": 0} {
			a := c.listed(name).Alerts[0]
			if a.Id != before.Id || a.Since != before.Since || a.Severity != "critical" || a.Labels["severity"] != "critical" || len(a.Operations) != want {
				t.Errorf("%s is shown %v", name, a)
			}
		}
		c.digest(true)
		c.pass(time.Minute)
		if !proto.Equal(c.only(), before) {
			t.Errorf("without the flag: %v", c.only())
		}
	})
}

func TestAnOutageNamesTheOperationsOfReadableMachines(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.registerReaders()
		c.at("Bern", "", "web", "db")
		c.at("", "", "other")
		needs := func(names ...string) *fleetv1.DeviceImpact {
			out := &fleetv1.DeviceImpact{}
			for _, name := range names {
				out.Operations = append(out.Operations, &fleetv1.AffectedOperation{Name: name, Customer: "acme"})
			}
			return out
		}
		web, db := needs("Shop"), needs("Shop", "Billing")
		c.engine.ApplyRegister(&fleetv1.RegisterDigest{Impacts: map[string]*fleetv1.DeviceImpact{idOf("web"): web, idOf("db"): db}})
		c.pass(time.Minute)
		c.down("web", "db")
		c.pass(time.Minute, "firing: 2 machines at Bern are down: db, web")
		for name, want := range map[string][2]int{"ann": {1, 1}, "bob": {1, 0}, "eve": {0, 0}} {
			if text := c.listed(name).String(); [2]int{strings.Count(text, "Shop"), strings.Count(text, "Billing")} != want {
				t.Errorf("%s is shown %s", name, text)
			}
		}
	})
}
