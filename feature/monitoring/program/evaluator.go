package program

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"sync/atomic"
	"time"

	"warren/fleet"
	"warren/internal/retry"
	"warren/node/controller"
)

const (
	// After each round an evaluator pauses restFactor times as long as the round took, so that it
	// uses 2 % of a core. The pause is at least pollInterval and at most maxRest, so an evaluator
	// whose rounds take seconds uses more.
	restFactor = 50
	maxRest    = 2 * time.Minute
)

// Evaluator computes one group of alerts on the node, for the telemetry program. See
// fleet.ComputedAlert.
type Evaluator struct {
	Group string
	// List returns all alerts of the group, in a stable order. previous is the list of the last
	// round; an alert that cannot be evaluated needs an Unknown entry only if it is in previous.
	// The list is used even if there is an error, and the error is shown as a problem of the
	// controller. List is never called concurrently.
	List func(ctx context.Context, now time.Time, previous []fleet.ComputedAlert) ([]fleet.ComputedAlert, error)
}

// evaluatorLoop keeps one group's alerts up to date during one run of the program.
type evaluatorLoop struct {
	Evaluator
	transport http.RoundTripper
	// problem is the error message of the last round, or nil.
	problem atomic.Pointer[string]

	// previous is the list that the program has. It is valid once hasPrevious is true; the first
	// round fetches it from the program. isSent is true if this loop's last attempt to send a list
	// succeeded.
	previous            []fleet.ComputedAlert
	hasPrevious, isSent bool
}

func (l *evaluatorLoop) run(ctx context.Context) {
	for {
		began := time.Now()
		if err := l.evaluateAndSend(ctx, began); err != nil {
			l.problem.Store(new(err.Error()))
		} else {
			l.problem.Store(nil)
		}

		if !retry.Pause(ctx, min(max(pollInterval, restFactor*time.Since(began)), maxRest)) {
			return
		}
	}
}

// evaluateAndSend does one round: it computes the alerts, and sends them if they have changed.
func (l *evaluatorLoop) evaluateAndSend(ctx context.Context, now time.Time) error {
	path := fleet.ComputedAlertsPath + l.Group
	errRefused := fmt.Errorf("the telemetry program does not take the alerts about %s, so they are out of date", l.Group)
	if !l.hasPrevious && callProgram(ctx, l.transport.RoundTrip, http.MethodGet, path, nil, &l.previous) != nil {
		return errRefused
	}
	l.hasPrevious = true

	alerts, err := l.List(ctx, now, l.previous)
	// Send nothing if the loop is ending, or if the program already has this list.
	if ctx.Err() != nil || l.isSent && reflect.DeepEqual(alerts, l.previous) {
		return err
	}

	l.isSent = PostJSON(ctx, l.transport.RoundTrip, path, alerts) == nil
	if !l.isSent {
		return errRefused
	}
	l.previous = alerts
	return err
}

// PostJSON sends a value to the program as JSON.
func PostJSON(ctx context.Context, do func(*http.Request) (*http.Response, error), path string, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return callProgram(ctx, do, http.MethodPost, path, body, nil)
}

// callProgram sends a request to the program. Unless answer is nil, it decodes the JSON response
// into answer.
func callProgram(ctx context.Context, do func(*http.Request) (*http.Response, error), method, path string, body []byte, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, controller.URL+path, bytes.NewReader(body))
	if err != nil {
		return err
	}

	res, err := do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()

	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("the telemetry program answered %s", res.Status)
	}
	if answer == nil {
		return nil
	}
	return json.NewDecoder(res.Body).Decode(answer)
}
