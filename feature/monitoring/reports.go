package monitoring

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/report"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/documents"
	"warren/node/fault"
)

// reportService implements ReportService on the technician's node. It renders reports and manages
// their schedules.
type reportService struct{ monitor *monitor }

func (s reportService) Render(ctx context.Context, req *fleetv1.RenderReportRequest) (*fleetv1.RenderedReport, error) {
	m := s.monitor
	if err := m.caller.Reader(ctx); err != nil {
		return nil, err
	}
	rendered, err := report.Render(ctx, report.Source{
		Mesh:       m.machine.MeshName,
		Search:     m.devices.SearchAll,
		Catalog:    controller.Client(m.controllers, fleetv1connect.NewCatalogServiceClient),
		Query:      controller.Client(m.controllers, fleetv1connect.NewQueryServiceClient),
		Alerts:     controller.Client(m.controllers, fleetv1connect.NewAlertServiceClient),
		Summaries:  controller.Client(m.controllers, fleetv1connect.NewSummaryServiceClient),
		CheckMoves: func(machines []*fleetv1.SearchHit, since time.Time) error { return m.checkMoves(ctx, machines, since) },
	}, req, time.Now())
	if f := fault.Of(err); f != nil && f.Kind == fault.Unavailable && f.Said.Code == "" {
		return nil, f.Says(fault.NoController) // package report has no codes, and asks only controllers
	}
	return rendered, err
}

// checkMoves implements report.Source.CheckMoves. It fails if a machine has changed its customer
// since the given time, while some controller is too old to leave out the time with the former
// customer. An old controller does leave out the customers that the caller may not see, so moves
// from those do not matter.
func (m *monitor) checkMoves(ctx context.Context, machines []*fleetv1.SearchHit, since time.Time) error {
	oldControllers := m.machine.View.ControllersBefore(command.PresentCustomerSince)
	if len(oldControllers) == 0 {
		return nil
	}

	moves, visible := m.machine.Trust().Moves(), m.caller.Visible(ctx)
	distortsReport := func(move trust.Move) bool {
		return move.From != "" && move.Time.After(since) && visible.Customer(move.From)
	}

	for _, hit := range machines {
		id, _ := identity.ParseNodeID(hit.GetRecord().GetId()) // a device without an agent has no moves
		if slices.ContainsFunc(moves[id], distortsReport) {
			return fault.New(fault.Unavailable, "%s has changed its customer in this period, which the report can tell apart once every controller is upgraded, but %s",
				hit.GetRecord().GetName(), fault.RunOlder(oldControllers)).Try("upgrade %s", oldControllers[0]).Says(fault.ControllersOutdated)
		}
	}
	return nil
}

// ListSchedules returns the report schedules, each with the problem that keeps it from being sent,
// if any.
func (s reportService) ListSchedules(ctx context.Context, _ *fleetv1.ListReportSchedulesRequest) (*fleetv1.ReportSchedules, error) {
	docs, err := s.monitor.documents.List(ctx, fleet.ReportDocument)
	if err != nil {
		return nil, err
	}

	out := &fleetv1.ReportSchedules{}
	// The schedules are listed even if these two requests fail.
	receivers, receiversErr := s.listReceivers(ctx)
	failures, failuresErr := s.monitor.fetchFailures(ctx)
	failureBySchedule := map[string]*fleetv1.ReportOutcome{}
	for _, r := range failures.GetReports() {
		failureBySchedule[r.GetSchedule()] = r
	}

	for _, doc := range docs {
		schedule := s.scheduleOf(doc)
		if receiversErr != nil {
			schedule.Problem = "its receivers cannot be checked: " + fault.Of(receiversErr).Message
		} else if err := s.checkReceivers(ctx, receivers, schedule); err != nil {
			schedule.Problem = fault.Of(err).Message
		} else if r := failureBySchedule[doc.GetName()]; r != nil {
			schedule.Problem = r.GetError()
		} else if failuresErr != nil {
			schedule.Problem = "it is not known whether its last report was sent: " + fault.Of(failuresErr).Message
		}
		out.Schedules = append(out.Schedules, schedule)
	}
	return out, nil
}

func (s reportService) listReceivers(ctx context.Context) (*fleetv1.ReceiverList, error) {
	notifier, err := controller.ClientFor(ctx, s.monitor.caller, s.monitor.controllers, fleetv1connect.NewNotifyServiceClient)
	if err != nil {
		return nil, err
	}
	return notifier.ListReceivers(ctx, &fleetv1.ListReceiversRequest{})
}

// checkReceivers returns an error unless each of the schedule's receivers may get the report. A
// controller repeats this check whenever the report is due.
func (s reportService) checkReceivers(ctx context.Context, receivers *fleetv1.ReceiverList, schedule *fleetv1.ReportSchedule) error {
	src := report.Source{Search: s.monitor.devices.SearchAll}
	for _, name := range schedule.GetTo() {
		if err := src.CheckReceiver(ctx, receivers, name, schedule.GetSelector()); err != nil {
			return err
		}
	}
	return nil
}

// PutSchedule checks a report schedule, and stores it as a signed document.
func (s reportService) PutSchedule(ctx context.Context, req *fleetv1.ReportSchedule) (*fleetv1.ReportSchedule, error) {
	req.Format = cmp.Or(req.GetFormat(), "html")

	// Clear the fields that the caller may not set.
	req.Author = ""
	req.Next = 0
	req.Problem = ""
	req.Revision = 0
	req.Scheduled = 0
	ifRevision := req.IfRevision
	req.IfRevision = nil

	if _, err := report.NewSchedule(req); err != nil {
		return nil, err
	}

	m := s.monitor
	if req.GetReport() == report.Summary {
		var err error
		if req.Timezone, err = m.summaryZone(ctx, s, req); err != nil {
			return nil, err
		}
	}
	req.Timezone = cmp.Or(req.GetTimezone(), "UTC")

	receivers, err := s.listReceivers(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.checkReceivers(ctx, receivers, req); err != nil {
		return nil, err
	}

	// Find the customer that the schedule belongs to. Also record the IDs of the machines that are
	// selected by name, so that the schedule can follow a rename.
	selected, err := m.devices.SearchAll(ctx, &fleetv1.SearchRequest{Selector: req.GetSelector(), RecordsOnly: true})
	if err != nil {
		return nil, err
	}
	var customers []string
	req.Machines = map[string]string{}
	for _, hit := range selected.GetHits() {
		r := hit.GetRecord()
		customers = append(customers, r.GetCustomer())
		if slices.Contains(req.GetSelector(), r.GetName()) {
			req.Machines[r.GetName()] = r.GetId()
		}
	}
	customer := cmp.Or(documents.OnlyCustomer(report.CustomerOf(req.GetSelector())), documents.OnlyCustomer(customers...))

	body, err := proto.Marshal(req)
	if err != nil {
		return nil, fmt.Errorf("encode schedule: %w", err)
	}
	doc, err := m.documents.Write(ctx, document.Draft{Kind: fleet.ReportDocument, Name: req.GetName(), Customer: customer, Body: body}, ifRevision)
	if err != nil {
		return nil, err
	}
	return s.scheduleOf(doc), nil
}

func (s reportService) DeleteSchedule(ctx context.Context, req *fleetv1.DeleteReportScheduleRequest) (*fleetv1.ReportSchedule, error) {
	doc, err := s.monitor.documents.Get(ctx, fleet.ReportDocument, req.GetName())
	if err == nil && !req.GetDryRun() {
		_, err = s.monitor.documents.Delete(ctx, fleet.ReportDocument, req.GetName())
	}

	switch {
	case err == nil:
		return s.scheduleOf(doc), nil
	case fault.KindOf(err) == fault.NotFound:
		return nil, fault.New(fault.NotFound, "there is no schedule named %q", req.GetName()).Try("warren report schedules").Says(fault.NoSuchName, req.GetName())
	}
	return nil, err
}

// scheduleOf decodes a schedule's document. If this machine cannot read the schedule, Next is 0,
// and the schedule can still be listed and removed.
func (s reportService) scheduleOf(doc *fleetv1.DocumentVersion) *fleetv1.ReportSchedule {
	out := &fleetv1.ReportSchedule{}
	if proto.Unmarshal(doc.GetBody(), out) == nil {
		if schedule, err := report.NewSchedule(out); err == nil {
			out.Next = schedule.Next(time.Now()).UnixMilli()
		}
	}

	report.FollowRenames(out, func(id string) string {
		d, _ := s.monitor.devices.Live(id) // a machine that is gone has no name
		return d.Name
	})
	out.Name = doc.GetName()
	out.Author = doc.GetAuthor()
	out.Revision = doc.GetUniqueRevision()
	return out
}
