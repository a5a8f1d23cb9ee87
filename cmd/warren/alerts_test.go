package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/node/fault"
)

func TestWindowStart(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 8, 14, 30, 20, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"22:00": "2027-01-08T21:00:00Z", "14:30": "2027-01-08T13:30:00Z", "2:00": "2027-01-09T01:00:00Z",
		"2027-02-01 06:00": "2027-02-01T05:00:00Z", "2027-02-01T06:00:00Z": "2027-02-01T06:00:00Z", "25:00": "", "soon": "",
	} {
		if got, err := windowStart(text, now); stamp(millis(got)) != want || (err != nil) != (want == "") {
			t.Errorf("%q: %s, %v", text, millis(got), err)
		}
	}
}

func TestSettingsAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "rules.yaml")
	for mark, letter := range map[string]string{"": "a", "\xef\xbb\xbf": "a", "\xff\xfe": "a\x00", "\xfe\xff": "\x00a"} {
		for _, n := range []int{maxSettings, maxSettings + 1, 3 * maxSettings} {
			if err := os.WriteFile(file, append([]byte(mark), bytes.Repeat([]byte(letter), n)...), 0o600); err != nil {
				t.Fatal(err)
			}
			text, err := (&app{}).readSettings(file)
			if fits := n == maxSettings; fits != (err == nil) || fits && !bytes.Equal(text, bytes.Repeat([]byte("a"), n)) {
				t.Errorf("%d letters after %q: %d bytes, %v", n, mark, len(text), err)
			}
		}
	}
}

func TestResolvedAlertsSayWhenTheyEnded(t *testing.T) {
	t.Parallel()
	end := time.Date(2027, 1, 8, 14, 30, 20, 0, time.Local)
	if got := alertState(&fleetv1.Alert{State: "resolved", ResolvedAt: end.UnixMilli()}); got != "resolved at 2027-01-08 14:30:20" {
		t.Error(got)
	}
	gone := &fleetv1.Alert{State: "resolved", ResolvedAt: end.UnixMilli(), ResolvedReason: "no longer present"}
	if got, shown := alertState(gone), alertOf(gone); got != "resolved at 2027-01-08 14:30:20, no longer present" || shown.State != "resolved" || shown.ResolvedReason != "no longer present" {
		t.Error(got, shown)
	}
}

// startingController is a fake that lists nothing until it has evaluated its rules.
type startingController struct {
	fleetv1connect.AlertServiceClient
	evaluates time.Time
}

func (c startingController) List(context.Context, *fleetv1.ListAlertsRequest) (*fleetv1.ListAlertsResponse, error) {
	if time.Now().Before(c.evaluates) {
		return &fleetv1.ListAlertsResponse{}, nil
	}
	return &fleetv1.ListAlertsResponse{EvaluatedAt: c.evaluates.UnixMilli(), Alerts: []*fleetv1.Alert{{State: "firing"}}}, nil
}

func TestAStartingControllerGivesNoEmptyListOfAlerts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := listAlerts(t.Context(), startingController{evaluates: time.Now().Add(time.Second)}, &fleetv1.ListAlertsRequest{}, "")
		if err != nil || len(r.GetAlerts()) != 1 {
			t.Errorf("after a second: %v, %v", r, err)
		}
		r, err = listAlerts(t.Context(), startingController{evaluates: time.Now().Add(time.Hour)}, &fleetv1.ListAlertsRequest{}, "")
		if fault.KindOf(err) != fault.Unavailable {
			t.Errorf("without an evaluation: %v, %v", r, err)
		}
	})
}
