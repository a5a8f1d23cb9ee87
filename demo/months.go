package demo

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"warren/fleet/report"
	"warren/node/platform"
)

// pastMonths is how many whole months are generated. A monthly report draws a trend over six.
const pastMonths = 6

const day = 24 * time.Hour

// pastDevice is a device in the generated months.
type pastDevice struct {
	id, name, customer, site string
	// A desk may be switched off. A device without an agent has no updates and no posture.
	desk, agentless bool
	// backupPlan is empty where no plan covers the device.
	backupPlan string
	// incidents come back in every month.
	incidents []pastIncident
}

// pastIncident is an alert that fired on a day of the month, at an hour in UTC.
type pastIncident struct {
	rule, thing string
	day, hour   int
	lasted      time.Duration
	// outage says that the device was down meanwhile.
	outage bool
}

// dayRow, daySpan and dayIncident are a part of the format of a controller's history files.
// It is defined in programs/telemetry/history, which belongs to another module.
type dayRow struct {
	Name      string                   `json:"name"`
	Site      string                   `json:"site"`
	Kind      string                   `json:"kind,omitempty"`
	Named     int64                    `json:"named"`
	Spans     []daySpan                `json:"spans"`
	Incidents []dayIncident            `json:"incidents,omitempty"`
	Condition *report.Condition        `json:"condition,omitempty"`
	Work      map[string]map[int64]int `json:"work,omitempty"`
}

type daySpan struct {
	From  int64 `json:"from"`
	To    int64 `json:"to"`
	State int   `json:"state,omitempty"`
}

// The states of a daySpan.
const stateDown, stateUp = 1, 3

type dayIncident struct {
	Rule           string `json:"rule"`
	Thing          string `json:"thing,omitempty"`
	Severity       string `json:"severity"`
	Fired          int64  `json:"fired"`
	Until          int64  `json:"until"`
	Ended          bool   `json:"ended"`
	Acknowledged   int64  `json:"acknowledged"`
	AcknowledgedBy string `json:"acknowledged_by"`
}

// writeMonths gives controllers the history for monthly reports, from pastMonths ago until now.
// A controller reads these files when it makes a report, and adds its own records to today's.
func writeMonths(controllers []platform.Dir, devices []pastDevice, now time.Time) error {
	var dirs []string
	for _, state := range controllers {
		dir := state.Fleet("telemetry", "history")
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		dirs = append(dirs, dir)
	}
	now = now.UTC()
	// Day 0 is the last of the month before, in which the first month begins east of Greenwich.
	first := time.Date(now.Year(), now.Month()-pastMonths, 0, 0, 0, 0, 0, time.UTC)
	var file bytes.Buffer
	packer := gzip.NewWriter(&file)
	for start := first; start.Before(now); start = start.Add(day) {
		file.Reset()
		packer.Reset(&file)
		whole := daySpan{From: start.Unix(), To: min(start.Add(day).Unix(), now.Unix())}
		lines := json.NewEncoder(packer)
		if err := lines.Encode([]daySpan{whole}); err != nil {
			return err
		}
		for _, device := range devices {
			fmt.Fprintf(packer, "%s\t%s\t", device.id, device.customer)
			if err := lines.Encode(device.row(whole, now)); err != nil {
				return err
			}
		}
		if err := packer.Close(); err != nil {
			return err
		}
		for _, dir := range dirs {
			if err := os.WriteFile(filepath.Join(dir, start.Format(time.DateOnly)+".gz"), file.Bytes(), 0o600); err != nil {
				return err
			}
		}
	}
	return nil
}

// row invents one day of the device. Today has neither incidents nor a condition, since the
// controllers record the real ones.
func (d pastDevice) row(whole daySpan, now time.Time) dayRow {
	row := dayRow{Name: d.name, Site: d.site, Named: whole.From, Spans: []daySpan{{whole.From, whole.To, stateUp}}}
	if d.desk {
		row.Kind = "workplace"
	}
	start := time.Unix(whole.From, 0).UTC()
	if now.Sub(start) < day {
		return row
	}
	for _, incident := range d.incidents {
		if incident.day != start.Day() {
			continue
		}
		fired := start.Add(time.Duration(incident.hour)*time.Hour + time.Duration(incident.day)*time.Minute)
		recorded := dayIncident{
			Rule: incident.rule, Thing: incident.thing, Severity: "warning", Fired: fired.Unix(), Until: fired.Add(incident.lasted).Unix(), Ended: true,
			Acknowledged: fired.Add(incident.lasted / 6).Unix(), AcknowledgedBy: tourTechnician,
		}
		if incident.outage {
			recorded.Severity = "critical"
			row.Spans = []daySpan{{whole.From, recorded.Fired, stateUp}, {recorded.Fired, recorded.Until, stateDown}, {recorded.Until, whole.To, stateUp}}
		}
		row.Incidents = append(row.Incidents, recorded)
	}
	if !d.agentless {
		row.Condition = d.condition(start, now)
		row.Work = d.work(start)
	}
	return row
}

// condition invents how a machine was at noon of a day. Its posture improves month by month.
func (d pastDevice) condition(start, now time.Time) *report.Condition {
	daysAgo := float64(now.Sub(start) / day)
	score := uint32(min(100, 106-daysAgo/6))
	c := &report.Condition{
		Time: start.Add(12 * time.Hour).Unix(), Score: &score, UpdatesKnown: true,
		Mount: "/", Used: 0.55 - daysAgo/2000,
	}
	if score < 100 {
		c.Failed = []string{"password-rules"}
	}
	if d.backupPlan != "" {
		lastSunday := start.AddDate(0, 0, -int(start.Weekday()))
		c.Backups = []report.Backup{{Plan: d.backupPlan, State: "ok", Last: start.Add(2 * time.Hour).Unix(), Verified: lastSunday.Add(3 * time.Hour).Unix()}}
	}
	return c
}

// work invents what was done on a machine on a day: updates once a week, and a few sessions.
func (d pastDevice) work(start time.Time) map[string]map[int64]int {
	at := start.Add(10 * time.Hour).Unix()
	session := "shell"
	if d.desk {
		session = "control"
	}
	work := map[string]map[int64]int{}
	if start.Weekday() == time.Tuesday {
		work[report.PatchJob] = map[int64]int{at: 1}
		work[report.Updated] = map[int64]int{at: 3 + start.Day()%9}
	}
	if (start.Day()+len(d.name))%11 == 0 {
		work[session] = map[int64]int{at: 1}
	}
	return work
}
