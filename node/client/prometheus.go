package client

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"warren/fleet/series"
	"warren/node/fault"
)

// MetricNames lists the built-in metrics that can be queried.
func MetricNames() (names []string) {
	for _, m := range series.BuiltIn() {
		if m.Name != series.Time {
			names = append(names, m.Name)
		}
	}
	return names
}

// Prometheus calls an endpoint below /api/v1/ of the Prometheus HTTP API, and returns the data and
// the warnings of the response.
func (l *Local) Prometheus(ctx context.Context, endpoint string, form url.Values) (json.RawMessage, []string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+SocketHost+"/api/v1/"+endpoint, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")

	res, err := l.transport.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()

	var body struct {
		Data     json.RawMessage
		Error    string
		Warnings []string
	}
	if err := json.NewDecoder(res.Body).Decode(&body); err != nil {
		return nil, nil, fault.New(fault.Unavailable, "the controller's answer (%s) could not be read: %v", res.Status, err).Try("warren status")
	}

	kind := fault.Unavailable
	usualHint := "fewer machines or a shorter range"
	switch res.StatusCode {
	case http.StatusOK:
		return body.Data, body.Warnings, nil
	case http.StatusBadRequest, http.StatusUnprocessableEntity:
		kind = fault.Invalid
		usualHint = "warren query --help"
	case http.StatusForbidden:
		kind = fault.Denied
		usualHint = "again on a technician's machine"
	}

	message, hint, _ := strings.Cut(body.Error, "; try: ")
	return nil, nil, fault.New(kind, "%s", message).Try("%s", cmp.Or(hint, usualHint))
}
