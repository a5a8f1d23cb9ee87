package alert

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"warren/fleet"
	"warren/fleet/report"
)

// askAsNode makes a request about a group of judged alerts, and returns the answer's body.
func (c *controller) askAsNode(method, group string, body []byte) []byte {
	mux := http.NewServeMux()
	c.engine.Register(mux)
	answer := httptest.NewRecorder()
	mux.ServeHTTP(answer, httptest.NewRequestWithContext(c.t.Context(), method, fleet.ComputedAlertsPath+group, bytes.NewReader(body)))
	return answer.Body.Bytes()
}

func (c *controller) judge(group string, all ...fleet.ComputedAlert) {
	c.askAsNode(http.MethodPost, group, must(json.Marshal(all)))
}

func TestAGroupOfJudgedAlertsEndsNoneOfAnother(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.rules(`{alert: Own, expr: "vector(0) > 1"}`)
		matches := fleet.ComputedAlert{Rule: "low-disk", Node: idOf("web"), Severity: "critical", Summary: "web matches the search low-disk"}
		c.judge(fleet.SearchAlerts, matches)
		c.pass(time.Minute, "firing: web matches the search low-disk")
		c.judge(fleet.SupportAlerts)
		c.pass(time.Minute)
		if a := c.only(); a.GetName() != "low-disk" || a.GetSeverity() != "critical" || a.GetDevice() != "web" {
			t.Errorf("the alert is %v", a)
		}

		c.stop()
		c.start()
		var held []fleet.ComputedAlert
		if err := json.Unmarshal(c.askAsNode(http.MethodGet, fleet.SearchAlerts, nil), &held); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]fleet.ComputedAlert{matches.AsUnknown()}, held); diff != "" {
			t.Errorf("after a restart the node is told (-want +got):\n%s", diff)
		}

		c.judge(fleet.SearchAlerts)
		c.pass(time.Minute, "resolved: web matches the search low-disk")
	})
}

func TestAJudgedAlertSaysWhyItEndsWithoutACure(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		exploited := fleet.ComputedAlert{Rule: fleet.VulnerabilityExploited, Node: idOf("web"), Severity: "critical", Summary: "web has a hole"}
		c.judge(fleet.AdvisoryAlerts, exploited)
		c.pass(time.Minute, "firing: web has a hole")
		c.judge(fleet.AdvisoryAlerts, exploited.EndedAs(fleet.RiskAccepted))
		c.pass(time.Minute, "resolved: web has a hole (risk accepted)")
		c.pass(time.Minute)
	})
}

func TestAJudgedAlertMayBeAboutNoDevice(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.judge(fleet.AdvisoryAlerts, fleet.ComputedAlert{Rule: fleet.VulnerabilityFeedOld, Thing: "debian", Severity: "warning", Summary: "The feed is old"})
		c.pass(time.Minute, "firing: The feed is old")
		if ann, bob := c.listed("ann"), c.listed("bob"); ann.GetFiring() != 1 || bob.GetFiring() != 0 {
			t.Errorf("ann is shown %v, and bob, who reads one machine, %v", ann, bob)
		}
	})
}

func TestABackupAlertKeepsItsReleasedKeyAndID(t *testing.T) {
	story(t, func(t *testing.T, c *controller) {
		c.backups(backupAlert("web", report.BackupFailed))
		c.pass(time.Minute, "firing: The backup files of web has failed")
		if id := alertID(report.BackupFailed, "backup", idOf("web"), "files"); c.engine.state.Active["\x00backups"][id] == nil {
			t.Errorf("the state has %v", c.engine.state.Active)
		}
	})
}
