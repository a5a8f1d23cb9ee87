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

type reportService struct{ monitor *monitor }

func (s reportService) Render(ctx context.Context, req *fleetv1.RenderReportRequest) (*fleetv1.RenderedReport, error) {
	m := s.monitor
	if err := m.caller.Reader(ctx); err != nil {
		return nil, err
	}
	return report.Render(ctx, report.Source{
		Mesh:       m.machine.MeshName,
		Search:     m.devices.SearchAll,
		Catalog:    controller.Client(m.controllers, fleetv1connect.NewCatalogServiceClient),
		Query:      controller.Client(m.controllers, fleetv1connect.NewQueryServiceClient),
		Alerts:     controller.Client(m.controllers, fleetv1connect.NewAlertServiceClient),
		Summaries:  controller.Client(m.controllers, fleetv1connect.NewSummaryServiceClient),
		CheckMoves: func(machines []*fleetv1.SearchHit, since time.Time) error { return m.checkMoves(ctx, machines, since) },
	}, req, time.Now())
}

// checkMoves implements that of report.Source. An older controller leaves out only the customers that the
// caller may not see.
func (m *monitor) checkMoves(ctx context.Context, machines []*fleetv1.SearchHit, since time.Time) error {
	older := m.machine.View.ControllersBefore(command.PresentCustomerSince)
	if len(older) == 0 {
		return nil
	}
	moves, visible := m.machine.Trust().Moves(), m.caller.Visible(ctx)
	isCounted := func(move trust.Move) bool {
		return move.From != "" && move.Time.After(since) && visible.Customer(move.From)
	}
	for _, hit := range machines {
		id, _ := identity.ParseNodeID(hit.GetRecord().GetId()) // a device without an agent has no moves
		if slices.ContainsFunc(moves[id], isCounted) {
			return fault.New(fault.Unavailable, "%s has changed its customer in this period, which the report can tell apart once every controller is upgraded, but %s",
				hit.GetRecord().GetName(), fault.RunOlder(older)).Try("upgrade %s", older[0])
		}
	}
	return nil
}

func (s reportService) ListSchedules(ctx context.Context, _ *fleetv1.ListReportSchedulesRequest) (*fleetv1.ReportSchedules, error) {
	docs, err := s.monitor.documents.List(ctx, fleet.ReportDocument)
	if err != nil {
		return nil, err
	}
	out := &fleetv1.ReportSchedules{}
	known, unknown := s.receivers(ctx) // the schedules are listed in any case
	failures, unasked := s.monitor.askFailures(ctx)
	failed := map[string]*fleetv1.ReportOutcome{}
	for _, r := range failures.GetReports() {
		failed[r.GetSchedule()] = r
	}

	for _, doc := range docs {
		schedule := s.scheduleOf(doc)
		if unknown != nil {
			schedule.Problem = "its receivers cannot be checked: " + fault.Of(unknown).Message
		} else if err := s.checkReceivers(ctx, known, schedule); err != nil {
			schedule.Problem = fault.Of(err).Message
		} else if r := failed[doc.GetName()]; r != nil {
			schedule.Problem = r.GetError()
		} else if unasked != nil {
			schedule.Problem = "it is not known whether its last report was sent: " + fault.Of(unasked).Message
		}
		out.Schedules = append(out.Schedules, schedule)
	}
	return out, nil
}

func (s reportService) receivers(ctx context.Context) (*fleetv1.ReceiverList, error) {
	notifier, err := controller.ClientFor(ctx, s.monitor.caller, s.monitor.controllers, fleetv1connect.NewNotifyServiceClient)
	if err != nil {
		return nil, err
	}
	return notifier.ListReceivers(ctx, &fleetv1.ListReceiversRequest{})
}

// checkReceivers makes the check that a controller repeats whenever the report is due.
func (s reportService) checkReceivers(ctx context.Context, known *fleetv1.ReceiverList, schedule *fleetv1.ReportSchedule) error {
	src := report.Source{Search: s.monitor.devices.SearchAll}
	for _, name := range schedule.GetTo() {
		if err := src.CheckReceiver(ctx, known, name, schedule.GetSelector()); err != nil {
			return err
		}
	}
	return nil
}

func (s reportService) PutSchedule(ctx context.Context, req *fleetv1.ReportSchedule) (*fleetv1.ReportSchedule, error) {
	req.Format = cmp.Or(req.GetFormat(), "html")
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
	known, err := s.receivers(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.checkReceivers(ctx, known, req); err != nil {
		return nil, err
	}
	selected, err := m.devices.SearchAll(ctx, &fleetv1.SearchRequest{Selector: req.GetSelector(), RecordsOnly: true})
	if err != nil {
		return nil, err
	}
	var labels []string
	req.Machines = map[string]string{}
	for _, hit := range selected.GetHits() {
		r := hit.GetRecord()
		labels = append(labels, r.GetCustomer())
		if slices.Contains(req.GetSelector(), r.GetName()) {
			req.Machines[r.GetName()] = r.GetId()
		}
	}
	customer := cmp.Or(documents.OnlyCustomer(report.CustomerOf(req.GetSelector())), documents.OnlyCustomer(labels...))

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
		return nil, fault.New(fault.NotFound, "there is no schedule named %q", req.GetName()).Try("warren report schedules")
	}
	return nil, err
}

// scheduleOf leaves Next at 0 for a schedule that this machine cannot read, which
// can still be listed and removed.
func (s reportService) scheduleOf(doc *fleetv1.DocumentVersion) *fleetv1.ReportSchedule {
	out := &fleetv1.ReportSchedule{}
	if proto.Unmarshal(doc.GetBody(), out) == nil {
		if schedule, err := report.NewSchedule(out); err == nil {
			out.Next = schedule.Next(time.Now()).UnixMilli()
		}
	}
	report.FollowMachines(out, func(id string) string {
		d, _ := s.monitor.devices.Live(id) // a machine that is gone has no name
		return d.Name
	})
	out.Name = doc.GetName()
	out.Author = doc.GetAuthor()
	out.Revision = doc.GetUniqueRevision()
	return out
}
