package monitoring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/fleet/catalog"
)

// listSearchAlerts raises an alert for each device that matches a saved search whose alert is
// switched on. The alert is named after the search, so that routes and silences can tell searches
// apart.
func (m *monitor) listSearchAlerts(ctx context.Context, _ time.Time, previous []fleet.ComputedAlert) (alerts []fleet.ComputedAlert, _ error) {
	roster := m.controller.Roster()
	documents := roster.DocumentsOfKind(fleet.SearchAlertDocument)
	if len(documents) == 0 {
		return nil, nil
	}

	alertingBySearch := map[string][]string{}
	for _, a := range previous {
		alertingBySearch[a.Rule] = append(alertingBySearch[a.Rule], a.Node)
	}

	bodies := make([]fleetv1.SearchAlert, len(documents))
	searches := make([]catalog.WatchedSearch, len(documents))
	for i, d := range documents {
		// An unreadable body leaves the query empty, which Watch reports as an error.
		_ = proto.Unmarshal(d.GetBody(), &bodies[i])
		searches[i] = catalog.WatchedSearch{Query: bodies[i].GetQuery(), Alerting: alertingBySearch[d.GetName()]}
		if d.GetCustomer() != document.EveryCustomer {
			searches[i].Customer = d.GetCustomer()
		}
	}

	var failing []string
	for i, result := range m.catalog.Watch(ctx, m.devices.Records(), searches) {
		name := documents[i].GetName()
		if result.Err != nil {
			failing = append(failing, name)
		}
		for _, node := range result.Undecided {
			alerts = append(alerts, fleet.ComputedAlert{Rule: name, Node: node, Unknown: true})
		}
		for _, node := range result.Matching {
			alerts = append(alerts, newSearchAlert(name, bodies[i].GetSeverity(), roster.Machine(node)))
		}
	}

	if len(failing) > 0 {
		return alerts, fmt.Errorf("the alerts of these saved searches miss devices for which the search fails: %s; warren devices %s says why", strings.Join(failing, ", "), failing[0])
	}
	return alerts, nil
}

func newSearchAlert(name, severity string, device *fleetv1.Machine) fleet.ComputedAlert {
	if !slices.Contains(fleet.Severities(), severity) {
		severity = "warning"
	}
	return fleet.ComputedAlert{
		Rule: name, Node: device.GetId(), Severity: severity, Labels: map[string]string{"search": name},
		Summary: fmt.Sprintf("%s matches the search %s", device.GetName(), name),
		Action:  "See what it looks for with warren searches, and its devices with: warren devices " + name,
	}
}
