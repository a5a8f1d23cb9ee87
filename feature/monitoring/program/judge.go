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
	// A judge rests for restFactor times as long as its last round took, which is 2 % of a core.
	// The rest is at least askEvery and at most maxRest, so a round of seconds takes more.
	restFactor = 50
	maxRest    = 2 * time.Minute
)

// Judge works out one group of alerts for the program; see fleet.JudgedAlert.
type Judge struct {
	Group string
	// List returns all alerts of the group in a stable order. held are those of the round before, so
	// that only these need to be listed as unknown. The list counts also if there is an error, which
	// is shown as a problem of the controller. One goroutine calls it at a time.
	List func(ctx context.Context, now time.Time, held []fleet.JudgedAlert) ([]fleet.JudgedAlert, error)
}

// judging keeps one group's alerts current during one run of the program.
type judging struct {
	Judge
	way http.RoundTripper
	// problem is what went wrong in the last round, or nil.
	problem atomic.Pointer[string]

	// held is what the program has, once knowsHeld is true. sent is true if it has them from this node.
	held            []fleet.JudgedAlert
	knowsHeld, sent bool
}

func (j *judging) run(ctx context.Context) {
	for {
		began := time.Now()
		if err := j.round(ctx, began); err != nil {
			j.problem.Store(new(err.Error()))
		} else {
			j.problem.Store(nil)
		}

		if !retry.Pause(ctx, min(max(askEvery, restFactor*time.Since(began)), maxRest)) {
			return
		}
	}
}

// round judges the alerts, and sends them if they have changed.
func (j *judging) round(ctx context.Context, now time.Time) error {
	path := fleet.JudgedAlertsPath + j.Group
	refused := fmt.Errorf("the telemetry program does not take the alerts about %s, so they are out of date", j.Group)
	if !j.knowsHeld && call(ctx, j.way.RoundTrip, http.MethodGet, path, nil, &j.held) != nil {
		return refused
	}
	j.knowsHeld = true

	alerts, err := j.List(ctx, now, j.held)
	if ctx.Err() != nil || j.sent && reflect.DeepEqual(alerts, j.held) {
		return err
	}

	j.sent = Post(ctx, j.way.RoundTrip, path, alerts) == nil
	if !j.sent {
		return refused
	}
	j.held = alerts
	return err
}

// Post sends the program a value as JSON.
func Post(ctx context.Context, do func(*http.Request) (*http.Response, error), path string, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return call(ctx, do, http.MethodPost, path, body, nil)
}

// call makes a request of the program, and decodes its JSON into answer unless that is nil.
func call(ctx context.Context, do func(*http.Request) (*http.Response, error), method, path string, body []byte, answer any) error {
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
