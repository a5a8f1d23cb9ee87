package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet"
	"warren/internal/rpc"
)

// SchedulerConfig holds the parts of a controller that its Scheduler uses.
type SchedulerConfig struct {
	// Roster returns the newest roster.
	Roster func() *fleet.Roster
	// Controller sends requests to this controller's own services, whatever the URL's host name. It
	// does not change the headers that identify the caller.
	Controller rpc.HTTPClient
	// Search selects machines with the rights of the given catalogue client.
	Search func(context.Context, fleetv1connect.CatalogServiceClient, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error)
}

// Scheduler mails the reports that are due.
type Scheduler struct{ cfg SchedulerConfig }

// issueProgress records the attempts to send one Issue.
type issueProgress struct {
	done     bool
	failures int
	retryAt  time.Time
}

const (
	checkInterval = 30 * time.Second
	// maxDelay is how long after its due time an issue may still be sent. It must stay below the
	// week for which NotifyService remembers the mails that it has sent.
	maxDelay     = 3 * day
	issueTimeout = 30 * time.Minute
	// maxAttachmentBytes keeps an encoded mail under the common limit of 10 MB.
	maxAttachmentBytes = 7_000_000
	controllerURL      = "http://controller"
)

// NewScheduler returns a Scheduler, which does nothing until Run is called.
func NewScheduler(cfg SchedulerConfig) *Scheduler { return &Scheduler{cfg} }

// Run mails the reports as they become due, until ctx ends.
func (s *Scheduler) Run(ctx context.Context) error {
	var issues map[string]issueProgress
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(checkInterval):
			issues = s.sendDueIssues(ctx, issues)
		}
	}
}

// sendDueIssues tries to send the latest issue of each schedule. before is the result of the
// previous call. Both it and the result are keyed by the issue's ID.
func (s *Scheduler) sendDueIssues(ctx context.Context, before map[string]issueProgress) map[string]issueProgress {
	roster := s.cfg.Roster()
	after := map[string]issueProgress{}
	for _, doc := range roster.DocumentsOfKind(fleet.ReportDocument) {
		now := time.Now()
		issue, err := LatestIssue(doc, now)
		if err != nil || !issue.IsOwed() { // The notifier reports unreadable schedules.
			continue
		}

		FollowRenames(issue.ReportSchedule, func(id string) string { return roster.Machine(id).GetName() })
		p := before[issue.ID]
		if !p.done && !now.Before(p.retryAt) && now.Sub(issue.Due) < maxDelay {
			if p.done, err = s.sendAndRecord(ctx, roster, issue); err != nil {
				// The pause doubles with each failure, from one minute up to 64.
				p.retryAt = now.Add(time.Minute << min(p.failures, 6))
				p.failures++
			}
		}
		after[issue.ID] = p
	}
	return after
}

// Issue is a schedule's report for one period.
type Issue struct {
	*fleetv1.ReportSchedule
	// ID is the same on every controller.
	ID string
	// Due is the end of the period, and since is its start.
	Due   time.Time
	since time.Time
}

// LatestIssue returns the last issue that was due up to now, for the schedule in doc.
func LatestIssue(doc *fleetv1.Document, now time.Time) (Issue, error) {
	i := Issue{ReportSchedule: &fleetv1.ReportSchedule{}}
	if err := proto.Unmarshal(doc.GetBody(), i.ReportSchedule); err != nil {
		return i, err
	}
	schedule, err := NewSchedule(i.ReportSchedule)
	if err != nil {
		return i, err
	}

	i.Name = doc.GetName()
	i.Author = doc.GetAuthor()
	i.Scheduled = cmp.Or(i.GetScheduled(), doc.GetTime())
	i.since, i.Due = schedule.dueTime(now, -1), schedule.dueTime(now, 0)
	i.ID = fmt.Sprintf("%s/%d", i.GetName(), i.Due.Unix())
	return i, nil
}

// IsOwed reports whether the schedule existed when the issue was due.
func (i Issue) IsOwed() bool { return i.Due.UnixMilli() > i.GetScheduled() }

// ErrorMessage returns the text of err, without the code that a Connect error puts before it.
func ErrorMessage(err error) string {
	if refusal, ok := errors.AsType[*connect.Error](err); ok {
		return refusal.Message()
	}
	return err.Error()
}

// AuthorGoneError returns the error that explains why a former technician's schedule is not sent.
func AuthorGoneError(name string) error {
	return fmt.Errorf("its author %s is no longer a technician, so another admin must schedule it again", name)
}

// sendAndRecord sends an issue and records the outcome with the notifier, so that every controller
// can report it. done is true if the issue has been sent and the outcome recorded.
func (s *Scheduler) sendAndRecord(ctx context.Context, roster *fleet.Roster, issue Issue) (done bool, _ error) {
	notifier := fleetv1connect.NewNotifyServiceClient(rpc.Client(headerClient{s.cfg.Controller, fleet.UnfilteredHeader, "1"}, controllerURL))
	sent, failure := s.sendIssue(ctx, roster, notifier, issue)
	if !sent && failure == nil { // Another controller sends the issue.
		return false, nil
	}

	outcome := &fleetv1.ReportOutcome{Schedule: issue.GetName(), Due: issue.Due.UnixMilli()}
	if failure != nil {
		outcome.Error = ErrorMessage(failure)
	}
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	_, err := notifier.NoteReport(ctx, outcome)
	return sent && err == nil, cmp.Or(failure, err)
}

// sendIssue mails an issue to each receiver whose mail this controller is due to send. sent is true
// if every receiver has the issue afterwards. failure is the first error.
func (s *Scheduler) sendIssue(ctx context.Context, roster *fleet.Roster, notifier fleetv1connect.NotifyServiceClient, issue Issue) (sent bool, failure error) {
	ctx, cancel := context.WithTimeout(ctx, issueTimeout)
	defer cancel()

	// The mail is composed only when the first receiver needs it.
	var mail *fleetv1.MailReportRequest
	sent = true
	for _, receiver := range issue.GetTo() {
		// A dry run asks whether this controller is due to send the mail.
		answer, err := notifier.Mail(ctx, &fleetv1.MailReportRequest{Id: issue.ID, Receiver: receiver, DryRun: true})
		if answer.GetDue() {
			err = s.checkReceiver(ctx, roster, notifier, issue, receiver)
		}
		if answer.GetDue() && err == nil {
			if mail == nil {
				if mail, err = s.composeMail(ctx, roster, issue); err != nil {
					return false, err
				}
			}
			mail.Receiver = receiver
			answer, err = notifier.Mail(ctx, mail)
		}
		sent = sent && answer.GetSent()
		failure = cmp.Or(failure, err)
	}
	return sent, failure
}

// checkReceiver returns an error if the named receiver may not get the issue. Routes and machines
// may have changed since the schedule was signed.
func (s *Scheduler) checkReceiver(ctx context.Context, roster *fleet.Roster, notifier fleetv1connect.NotifyServiceClient, issue Issue, name string) error {
	src, err := s.sourceFor(roster, issue.GetAuthor())
	if err != nil {
		return err
	}
	known, err := notifier.ListReceivers(ctx, &fleetv1.ListReceiversRequest{})
	if err != nil {
		return err
	}
	return src.CheckReceiver(ctx, known, name, issue.GetSelector())
}

// sourceFor returns a Source with the rights that the named author of a schedule has today.
func (s *Scheduler) sourceFor(roster *fleet.Roster, name string) (Source, error) {
	index := slices.IndexFunc(roster.GetReaders(), func(r *fleetv1.Reader) bool { return r.GetName() == name })
	if index < 0 {
		return Source{}, AuthorGoneError(name)
	}

	asAuthor := headerClient{s.cfg.Controller, fleet.CallerHeader, roster.GetReaders()[index].GetNode()}
	catalog := fleetv1connect.NewCatalogServiceClient(rpc.Client(asAuthor, controllerURL))
	return Source{
		Mesh: roster.GetMesh(), Catalog: catalog,
		Query:     fleetv1connect.NewQueryServiceClient(rpc.Client(asAuthor, controllerURL)),
		Alerts:    fleetv1connect.NewAlertServiceClient(rpc.Client(asAuthor, controllerURL)),
		Summaries: fleetv1connect.NewSummaryServiceClient(rpc.Client(asAuthor, controllerURL)),
		Search: func(ctx context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
			return s.cfg.Search(ctx, catalog, req)
		},
	}, nil
}

// composeMail renders an issue's report and returns its mail, without a receiver.
func (s *Scheduler) composeMail(ctx context.Context, roster *fleet.Roster, issue Issue) (*fleetv1.MailReportRequest, error) {
	src, err := s.sourceFor(roster, issue.GetAuthor())
	if err != nil {
		return nil, err
	}

	req := &fleetv1.RenderReportRequest{
		Report: issue.GetReport(), Selector: issue.GetSelector(), Format: issue.GetFormat(), Language: issue.GetLanguage(),
		Since: issue.since.UnixMilli(), Timezone: issue.Due.Location().String(),
	}
	if issue.GetReport() == Summary {
		req.Since, req.Month = 0, issue.since.Format(MonthLayout)
	}
	report, _, err := renderUntil(ctx, src, req, issue.Due, time.Now())
	if err != nil {
		return nil, err
	}

	l := Language(report.GetLanguage())
	frequency := map[string]string{"day": l.T("Daily", "Täglicher"), "week": l.T("Weekly", "Wöchentlicher"), "month": l.T("Monthly", "Monatlicher")}[issue.GetEvery()]
	mail := &fleetv1.MailReportRequest{
		Id: issue.ID,
		Subject: l.T("[%s] %s %s report of %s: %[5]s", "[%s] %s %[6]s vom %[4]s: %[5]s",
			roster.GetMesh(), frequency, issue.GetReport(), issue.Due.Format(time.DateOnly), selectionWithName(roster, l, issue.GetSelector()), report.GetTitle()),
	}

	attachmentNote := l.T("The report is too large to attach. A technician can save it with: warren report %s",
		"Der Bericht ist zu groß für einen Anhang. Ein Techniker kann ihn so speichern: warren report %s", issue.GetReport())
	if len(report.GetContent()) <= maxAttachmentBytes {
		attachmentNote = l.T("The report is attached.", "Der Bericht ist angehängt.")
		mail.Filename = report.GetFilename()
		mail.ContentType = report.GetContentType()
		mail.Content = report.GetContent()
	}
	mail.Text = report.GetSummary() + "\n\n" + attachmentNote + "\n"
	if issue.GetReport() == Summary { // A summary goes to the customer.
		mail.Subject = report.GetTitle()
	} else {
		mail.Text += l.T("\nScheduled by %s as %q.\n", "\nGeplant von %s als %q.\n", issue.GetAuthor(), issue.GetName())
	}
	return mail, nil
}

// selectionWithName describes a selector, followed by the customer's name if it selects one customer.
func selectionWithName(roster *fleet.Roster, l Language, selector []string) string {
	var profile customerv1.Profile
	roster.ReadDocument(fleet.CustomerDocument, CustomerOf(selector), &profile)
	if profile.GetName() == "" {
		return l.DescribeSelector(selector)
	}
	return l.DescribeSelector(selector) + " (" + profile.GetName() + ")"
}

// headerClient is an HTTP client that adds a header to every request.
type headerClient struct {
	next        rpc.HTTPClient
	name, value string
}

func (c headerClient) Do(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(c.name, c.value)
	return c.next.Do(r)
}
