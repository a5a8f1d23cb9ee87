package program

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"warren/fleet"
	"warren/node/controller"
)

func TestJudgedAlertsAreSentOnceAndOnEachChange(t *testing.T) {
	const saved = `[{"Rule":"r","Node":"saved","Thing":"","Unknown":true}]`
	var alerts, held []fleet.ComputedAlert
	var sent []string
	status := http.StatusOK
	list := func(_ context.Context, _ time.Time, before []fleet.ComputedAlert) ([]fleet.ComputedAlert, error) {
		held = before
		return alerts, nil
	}
	fakeProgram := func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodGet {
			return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(saved))}, nil
		}
		body, err := io.ReadAll(r.Body)
		sent = append(sent, string(body))
		return &http.Response{StatusCode: status, Body: http.NoBody}, err
	}
	j := &evaluatorLoop{Evaluator: Evaluator{Group: "g", List: list}, transport: controller.RoundTripper(fakeProgram)}
	round := func(want ...string) {
		t.Helper()
		sent = nil
		if err := j.evaluateAndSend(t.Context(), time.Now()); !slices.Equal(sent, want) || (err == nil) != (status == http.StatusOK) {
			t.Errorf("sent %q, want %q; the error is %v", sent, want, err)
		}
	}

	round("null") // which ends the saved alerts
	if diff := cmp.Diff([]fleet.ComputedAlert{{Rule: "r", Node: "saved", Unknown: true}}, held); diff != "" {
		t.Errorf("the first round is given (-want +got):\n%s", diff)
	}
	round()

	const one = `[{"Rule":"r","Node":"n","Thing":"t"}]`
	alerts = []fleet.ComputedAlert{{Rule: "r", Node: "n", Thing: "t"}}
	status = http.StatusServiceUnavailable
	round(one)
	status = http.StatusOK
	round(one)
	round()
}
