package program

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"warren/fleet/report"
	"warren/node/controller"
)

// backupsTold is what one run of the program knows of the alerts about backups.
type backupsTold struct {
	way    http.RoundTripper
	list   func(now time.Time) []report.BackupAlert
	alerts []report.BackupAlert
	// at is when they were last found to be current; zero until the program has taken a list.
	at time.Time
}

// tell sends the alerts if they have changed. New rosters do not make it look more often.
func (b *backupsTold) tell(ctx context.Context, now time.Time) (problems []string) {
	if now.Sub(b.at) < askEvery/2 {
		return nil
	}
	alerts := b.list(now)
	if b.at.IsZero() || !slices.Equal(alerts, b.alerts) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if err := Post(ctx, b.way.RoundTrip, report.BackupAlertsPath, alerts); err != nil {
			b.at = time.Time{}
			return []string{"the telemetry program does not take the state of backups, so their alerts are out of date"}
		}
	}
	b.alerts = alerts
	b.at = now
	return nil
}

// Post sends the program a value as JSON.
func Post(ctx context.Context, do func(*http.Request) (*http.Response, error), path string, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, controller.URL+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	res, err := do(req)
	if err != nil {
		return err
	}
	res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("the telemetry program answered %s", res.Status)
	}
	return nil
}
