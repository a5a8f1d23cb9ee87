package monitoring

import (
	"context"
	"net/http"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/feature/monitoring/program"
	"warren/fleet/catalog"
	"warren/fleet/feed"
	"warren/fleet/report"
	"warren/internal/disk"
	"warren/internal/retry"
	"warren/node/controller"
	"warren/node/host"
	"warren/node/problem"
)

// openStorage creates the parts with which a controller stores all members' reports: the catalogue,
// the feeds of advisories and the telemetry program.
func (m *monitor) openStorage() {
	dir := m.machine.Files.Dir()
	log := m.machine.Log
	m.catalog = catalog.New(catalog.Config{Dir: dir.Catalog(), Peers: &http.Client{Transport: m.controllers}, Log: log, Clock: m.machine.Retention})
	m.feeds = feed.Open(feed.Config{
		Dir: dir.Fleet("feeds"), Roster: m.controller.Roster, Peers: &http.Client{Transport: m.controllers}, Changed: m.catalog.ApplyFeeds, Log: log,
	})
	m.telemetry = program.NewSupervisor(m.telemetryImage, dir.Fleet("telemetry"), m.controllers, m.alertEvaluators(), log)
}

// controllerParts returns the background tasks that run only on a controller.
func (m *monitor) controllerParts() []host.Part {
	reports := report.NewScheduler(report.SchedulerConfig{Roster: m.controller.Roster, Controller: m.controller.Unguarded(), Search: m.devices.SearchAllThrough})
	catalogProblems := func() []string {
		// An unwritable disk is reported as a separate problem.
		if err := m.catalog.Err(); err != nil && !disk.Unwritable(err) {
			return []string{"inventories and events cannot be stored: " + err.Error()}
		}
		return nil
	}

	return []host.Part{
		{Name: "catalogue", On: host.OnController, Run: m.catalog.Run, Roster: m.catalog.Apply, Optional: true},
		{Name: "history notes", On: host.OnController, Run: m.sendNotesHourly, Optional: true},
		{Name: "reports", On: host.OnController, Run: reports.Run, Optional: true},
		{
			Name: "telemetry", On: host.OnController, Run: m.runTelemetry, Roster: m.telemetry.Apply, Optional: true,
			Problems: combineProblems(m.telemetry.Problems, catalogProblems, m.jobs.Unstored),
		},
	}
}

// runTelemetry runs the telemetry program. While the disk is full or read-only, it waits instead of
// returning an error. The program then starts within seconds of the repair, and not after a
// back-off that has grown meanwhile.
func (m *monitor) runTelemetry(ctx context.Context) error {
	isWritable := func() bool { return m.machine.Files.Dir().Full() == nil }
	for {
		for !isWritable() {
			if !retry.Pause(ctx, 5*time.Second) {
				return nil
			}
		}

		m.controller.Refresh()
		// If the program has failed and the disk is unwritable, go back to waiting for the disk.
		if err := m.telemetry.Run(ctx); err == nil || isWritable() {
			return err
		}
	}
}

// telemetryPaths returns the URL paths of the telemetry program that technicians may call.
func telemetryPaths() []string {
	return append(prometheusPaths(),
		"/"+fleetv1connect.QueryServiceName+"/", "/"+fleetv1connect.AlertServiceName+"/", "/"+fleetv1connect.NotifyServiceName+"/")
}

func (m *monitor) controllerRoutes() []controller.Route {
	telemetry := controller.Proxy(m.telemetry.Do)
	catalog := m.catalog.Handler()
	routes := []controller.Route{
		{Path: "/peer/", Access: controller.Controllers, Handler: telemetry},
		{Path: "/peer/catalog/", Access: controller.Controllers, Handler: catalog},
		{Path: "/" + fleetv1connect.CatalogServiceName + "/", Access: controller.People, Handler: catalog},
		{Path: "/" + fleetv1connect.SummaryServiceName + "/", Access: controller.People, Handler: telemetry},
		{Path: fleetv1connect.SummaryServiceRenderProcedure, Access: controller.People, Handler: m.withFreshNotes(telemetry)},
		{Path: fleetv1connect.ThresholdServiceListProcedure, Access: controller.People, Handler: telemetry},
	}

	for _, path := range telemetryPaths() {
		routes = append(routes, controller.Route{Path: path, Access: controller.People, Handler: telemetry})
	}
	return routes
}

func (m *monitor) receiveInCatalog(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	return m.catalog.Deliver(ctx, batch)
}

func (m *monitor) receiveSamples(ctx context.Context, batch *fleetv1.Batch) (*fleetv1.Receipt, error) {
	_, _ = m.catalog.Deliver(ctx, batch) // the catalogue keeps only the newest reading
	return m.telemetry.Deliver(ctx, batch)
}

// combineProblems returns a function that joins the sentences of all sources into one
// MonitoringImpaired warning.
func combineProblems(sources ...func() []string) func() []problem.Problem {
	return func() []problem.Problem {
		var all []string
		for _, source := range sources {
			all = append(all, source()...)
		}
		if len(all) == 0 {
			return nil
		}

		summary := strings.ReplaceAll(strings.Join(all, "; "), ".; ", ". ")
		return []problem.Problem{{Code: problem.MonitoringImpaired, Severity: problem.Warning, Target: problem.Here, Summary: summary, Args: []string{summary}}}
	}
}
