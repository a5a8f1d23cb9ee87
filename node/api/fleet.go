package api

import (
	"context"
	"net/http"

	"connectrpc.com/connect"

	"warren/node/client"
	"warren/node/fault"
	"warren/node/monitor"
)

// passedOn are the local services that a controller answers.
func passedOn() []string {
	return []string{
		"warren.fleet.v1.QueryService",
		"warren.fleet.v1.AlertService",
		"warren.fleet.v1.NotifyService",
	}
}

// reader is this member, if the local caller of ctx may ask the controllers about
// the fleet: its technician, or on a controller without one, whoever runs the node.
func (l *Local) reader(ctx context.Context) (*Member, error) {
	m, err := l.joined()
	if err != nil {
		return nil, err
	}
	_, _, err = m.person(ctx)
	if err != nil && (fault.Of(err).Reason != "no-technician" || !m.log().IsController(m.Self)) {
		return nil, err
	}
	return m, nil
}

// fleetClient is a client of one of the controllers' services, for the local caller
// of ctx.
func fleetClient[C any](ctx context.Context, l *Local, newClient func(connect.HTTPClient, string, ...connect.ClientOption) C) (C, error) {
	m, err := l.reader(ctx)
	if err != nil {
		var none C
		return none, err
	}
	return newClient(m.Fleet, monitor.URL, client.Options()...), nil
}

// toController passes requests on to a controller.
func (l *Local) toController() http.Handler {
	return monitor.Proxy(func(r *http.Request) (*http.Response, error) {
		m, err := l.reader(r.Context())
		if err != nil {
			return nil, err
		}
		return m.Fleet.Do(r)
	})
}

// ownMetrics answers with this machine's newest readings.
func (l *Local) ownMetrics(w http.ResponseWriter, r *http.Request) {
	m, err := l.joined()
	if err != nil {
		monitor.Refuse(w, r, err)
		return
	}
	m.Metrics.ServeHTTP(w, r)
}
