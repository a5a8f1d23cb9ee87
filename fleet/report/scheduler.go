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

// SchedulerConfig is what a Scheduler needs of the controller that it runs on.
type SchedulerConfig struct {
	// Roster gives the newest one.
	Roster func() *fleet.Roster
	// Controller reaches this controller's services at any host name, and leaves the
	// headers that say who asks as they are.
	Controller rpc.HTTPClient
	// Search selects machines with the rights that the client has.
	Search func(context.Context, fleetv1connect.CatalogServiceClient, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error)
}

// Scheduler mails the reports that are due.
type Scheduler struct{ cfg SchedulerConfig }

// progress is how far one issue of a schedule has come.
type progress struct {
	done     bool
	failures int
	retry    time.Time
}

const (
	checkEvery = 30 * time.Second
	// maxLate must stay below the week for which NotifyService remembers what it sent.
	maxLate      = 3 * day
	issueTimeout = 30 * time.Minute
	// maxAttachment stays under the common limit of 10 MB a mail once it is encoded.
	maxAttachment = 7_000_000
	controllerURL = "http://controller"
)

// NewScheduler starts nothing.
func NewScheduler(cfg SchedulerConfig) *Scheduler { return &Scheduler{cfg} }

// Run works until ctx ends.
func (s *Scheduler) Run(ctx context.Context) error {
	var issues map[string]progress
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(checkEvery):
			issues = s.check(ctx, issues)
		}
	}
}

// check advances the latest issue of each schedule.
func (s *Scheduler) check(ctx context.Context, before map[string]progress) map[string]progress {
	roster := s.cfg.Roster()
	after := map[string]progress{}
	for _, doc := range roster.OfKind(fleet.ReportDocument) {
		now := time.Now()
		i, err := LatestIssue(doc, now)
		if err != nil || !i.IsOwed() { // the notifier reports a schedule that cannot be read
			continue
		}

		FollowMachines(i.ReportSchedule, func(id string) string { return roster.Machine(id).GetName() })
		p := before[i.ID]
		if !p.done && !now.Before(p.retry) && now.Sub(i.Due) < maxLate {
			if p.done, err = s.sendAndNote(ctx, roster, i); err != nil {
				p.retry = now.Add(time.Minute << min(p.failures, 6))
				p.failures++
			}
		}
		after[i.ID] = p
	}
	return after
}

// Issue is a schedule's report for one period.
type Issue struct {
	*fleetv1.ReportSchedule
	// ID is the same on every controller.
	ID string
	// Due is the end of the period.
	Due   time.Time
	since time.Time
}

// LatestIssue returns the last issue of a schedule's document up to now.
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
	i.since, i.Due = schedule.due(now, -1), schedule.due(now, 0)
	i.ID = fmt.Sprintf("%s/%d", i.GetName(), i.Due.Unix())
	return i, nil
}

// IsOwed reports whether the schedule existed when the issue was due.
func (i Issue) IsOwed() bool { return i.Due.UnixMilli() > i.GetScheduled() }

// Reason returns the text of an error, without the code that a refusal has.
func Reason(err error) string {
	if refusal, ok := errors.AsType[*connect.Error](err); ok {
		return refusal.Message()
	}
	return err.Error()
}

// AuthorGone is why the schedule of a former technician is not sent.
func AuthorGone(name string) error {
	return fmt.Errorf("its author %s is no longer a technician, so another admin must schedule it again", name)
}

// sendAndNote is send, and tells the notifier the outcome, so that every controller can report it.
func (s *Scheduler) sendAndNote(ctx context.Context, roster *fleet.Roster, i Issue) (done bool, _ error) {
	notifier := fleetv1connect.NewNotifyServiceClient(rpc.Client(withHeader{s.cfg.Controller, fleet.UnfilteredHeader, "1"}, controllerURL))
	sent, failure := s.send(ctx, roster, notifier, i)
	if !sent && failure == nil { // another controller sends it
		return false, nil
	}

	outcome := &fleetv1.ReportOutcome{Schedule: i.GetName(), Due: i.Due.UnixMilli()}
	if failure != nil {
		outcome.Error = Reason(failure)
	}
	ctx, cancel := context.WithTimeout(ctx, checkEvery)
	defer cancel()
	_, err := notifier.NoteReport(ctx, outcome)
	return sent && err == nil, cmp.Or(failure, err)
}

// send mails an issue where it is due from this controller, and reports whether
// every receiver has it now.
func (s *Scheduler) send(ctx context.Context, roster *fleet.Roster, notifier fleetv1connect.NotifyServiceClient, i Issue) (sent bool, failure error) {
	ctx, cancel := context.WithTimeout(ctx, issueTimeout)
	defer cancel()
	var mail *fleetv1.MailReportRequest
	sent = true
	for _, receiver := range i.GetTo() {
		answer, err := notifier.Mail(ctx, &fleetv1.MailReportRequest{Id: i.ID, Receiver: receiver, DryRun: true})
		if answer.GetDue() {
			err = s.checkReceiver(ctx, roster, notifier, i, receiver)
		}
		if answer.GetDue() && err == nil {
			if mail == nil {
				if mail, err = s.compose(ctx, roster, i); err != nil {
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

// checkReceiver refuses a receiver whom the issue is not for. Routes and machines may have changed
// since the schedule was signed.
func (s *Scheduler) checkReceiver(ctx context.Context, roster *fleet.Roster, notifier fleetv1connect.NotifyServiceClient, i Issue, name string) error {
	src, err := s.sourceFor(roster, i.GetAuthor())
	if err != nil {
		return err
	}
	known, err := notifier.ListReceivers(ctx, &fleetv1.ListReceiversRequest{})
	if err != nil {
		return err
	}
	return src.CheckReceiver(ctx, known, name, i.GetSelector())
}

// sourceFor returns a Source with the rights that a schedule's author has today.
func (s *Scheduler) sourceFor(roster *fleet.Roster, name string) (Source, error) {
	at := slices.IndexFunc(roster.GetReaders(), func(r *fleetv1.Reader) bool { return r.GetName() == name })
	if at < 0 {
		return Source{}, AuthorGone(name)
	}

	author := withHeader{s.cfg.Controller, fleet.CallerHeader, roster.GetReaders()[at].GetNode()}
	catalog := fleetv1connect.NewCatalogServiceClient(rpc.Client(author, controllerURL))
	return Source{
		Mesh: roster.GetMesh(), Catalog: catalog,
		Query:     fleetv1connect.NewQueryServiceClient(rpc.Client(author, controllerURL)),
		Alerts:    fleetv1connect.NewAlertServiceClient(rpc.Client(author, controllerURL)),
		Summaries: fleetv1connect.NewSummaryServiceClient(rpc.Client(author, controllerURL)),
		Search: func(ctx context.Context, req *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) {
			return s.cfg.Search(ctx, catalog, req)
		},
	}, nil
}

// compose makes the mail of an issue.
func (s *Scheduler) compose(ctx context.Context, roster *fleet.Roster, i Issue) (*fleetv1.MailReportRequest, error) {
	src, err := s.sourceFor(roster, i.GetAuthor())
	if err != nil {
		return nil, err
	}
	req := &fleetv1.RenderReportRequest{
		Report: i.GetReport(), Selector: i.GetSelector(), Format: i.GetFormat(), Language: i.GetLanguage(),
		Since: i.since.UnixMilli(), Timezone: i.Due.Location().String(),
	}
	if i.GetReport() == Summary {
		req.Since, req.Month = 0, i.since.Format(MonthLayout)
	}
	report, _, err := render(ctx, src, req, i.Due, time.Now())
	if err != nil {
		return nil, err
	}
	l := Language(report.GetLanguage())
	often := map[string]string{"day": l.T("Daily", "Täglicher"), "week": l.T("Weekly", "Wöchentlicher"), "month": l.T("Monthly", "Monatlicher")}[i.GetEvery()]
	mail := &fleetv1.MailReportRequest{
		Id: i.ID,
		Subject: l.T("[%s] %s %s report of %s: %[5]s", "[%s] %s %[6]s vom %[4]s: %[5]s",
			roster.GetMesh(), often, i.GetReport(), i.Due.Format(time.DateOnly), selectionWithName(roster, l, i.GetSelector()), report.GetTitle()),
	}
	where := l.T("The report is too large to attach. A technician can save it with: warren report %s",
		"Der Bericht ist zu groß für einen Anhang. Ein Techniker kann ihn so speichern: warren report %s", i.GetReport())
	if len(report.GetContent()) <= maxAttachment {
		where = l.T("The report is attached.", "Der Bericht ist angehängt.")
		mail.Filename = report.GetFilename()
		mail.ContentType = report.GetContentType()
		mail.Content = report.GetContent()
	}
	mail.Text = report.GetSummary() + "\n\n" + where + "\n"
	if i.GetReport() == Summary { // it goes to the customer
		mail.Subject = report.GetTitle()
	} else {
		mail.Text += l.T("\nScheduled by %s as %q.\n", "\nGeplant von %s als %q.\n", i.GetAuthor(), i.GetName())
	}
	return mail, nil
}

// selectionWithName describes a selector, followed by the customer's name if it selects one customer.
func selectionWithName(roster *fleet.Roster, l Language, selector []string) string {
	var profile customerv1.Profile
	roster.ReadDocument(fleet.CustomerDocument, CustomerOf(selector), &profile)
	if profile.GetName() == "" {
		return l.Selection(selector)
	}
	return l.Selection(selector) + " (" + profile.GetName() + ")"
}

// withHeader adds a header to every request.
type withHeader struct {
	next        rpc.HTTPClient
	name, value string
}

func (c withHeader) Do(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(c.name, c.value)
	return c.next.Do(r)
}
