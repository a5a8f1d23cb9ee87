package monitoring

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/document"
	"warren/feature/monitoring/program"
	"warren/fleet"
	"warren/fleet/report"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
	"warren/node/fault"
	"warren/session"
)

// The monthly summary is a report that the telemetry program makes from its history. For facts that
// only the node knows, the node sends the program notes: the condition of each machine, and the
// work that was done on it.
const (
	notesInterval = time.Hour
	// maxWorkDelay is how late a machine that was offline may still report its work.
	maxWorkDelay = 7 * 24 * time.Hour
	// notesBatchSize is the number of machines in one request to the telemetry program.
	notesBatchSize = 1000
	// maxSummaryRequest bounds a request, in bytes. It has room for the IDs of 100,000 devices.
	maxSummaryRequest = 8 << 20
)

// summaryZone returns the time zone for the schedule of a summary: the one in req, or else the
// customer's. It first renders the summary once, so that a mistyped selector is refused now and not
// next month.
func (m *monitor) summaryZone(ctx context.Context, s reportService, req *fleetv1.ReportSchedule) (string, error) {
	if _, err := s.Render(ctx, &fleetv1.RenderReportRequest{Report: report.Summary, Selector: req.GetSelector()}); err != nil {
		return "", err
	}

	var profile customerv1.Profile
	if code := report.CustomerOf(req.GetSelector()); code != "" {
		if _, err := m.readDocument(ctx, fleet.CustomerDocument, code, &profile); err != nil {
			return "", err
		}
	}
	return cmp.Or(req.GetTimezone(), profile.GetTimezone()), nil
}

// readDocument decodes a document into body, and returns its revision. If there is no such
// document, body stays empty and the revision is 0.
func (m *monitor) readDocument(ctx context.Context, kind, name string, body proto.Message) (uint64, error) {
	doc, err := m.documents.Get(ctx, kind, name)
	if err != nil && fault.KindOf(err) != fault.NotFound {
		return 0, err
	}
	return doc.GetRevision(), proto.Unmarshal(doc.GetBody(), body)
}

func (s reportService) GetBranding(ctx context.Context, _ *fleetv1.GetBrandingRequest) (*fleetv1.Branding, error) {
	out := &fleetv1.Branding{}
	revision, err := s.monitor.readDocument(ctx, document.Provider, "", out)
	out.Revision = &revision
	return out, err
}

func (s reportService) PutBranding(ctx context.Context, req *fleetv1.Branding) (*fleetv1.Branding, error) {
	m := s.monitor
	if _, err := m.caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}

	checked, err := controller.Client(m.controllers, fleetv1connect.NewSummaryServiceClient).CheckBranding(ctx, req)
	if err != nil {
		return nil, err
	}
	// Take only the logo's type from the controller. All other fields are signed as the admin gave
	// them.
	req.LogoType = checked.GetLogoType()

	ifRevision := req.Revision
	req.Revision = nil
	body, err := proto.Marshal(req)
	if err != nil {
		return nil, fmt.Errorf("encode branding: %w", err)
	}
	v, err := m.documents.Write(ctx, document.Draft{Kind: document.Provider, Body: body}, ifRevision)
	req.Revision = new(v.GetRevision())
	return req, err
}

// sendNotesHourly sends the notes about all machines to the telemetry program every hour, until ctx
// ends.
func (m *monitor) sendNotesHourly(ctx context.Context) error {
	for wait := time.Minute; retry.Pause(ctx, wait); {
		wait = notesInterval
		if err := m.sendNotes(ctx, maxWorkDelay, func(*fleetv1.Machine) bool { return true }); err != nil && ctx.Err() == nil {
			m.machine.Log.Warn("the history got no notes", "err", err)
			wait = 5 * time.Minute
		}
	}
	return nil
}

// withFreshNotes wraps the handler that renders a summary. Before calling it, it sends up-to-date
// notes about the summary's machines.
func (m *monitor) withFreshNotes(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxSummaryRequest))
		if err != nil {
			controller.Refuse(w, r, fault.New(fault.Invalid, "the summary is of too many machines").Try("one customer or site at a time"))
			return
		}

		if req := new(fleetv1.RenderSummaryRequest); proto.Unmarshal(body, req) == nil && needsFreshNotes(req.GetRequest()) {
			scope := m.controller.Roster().Scope(r.Header)
			nodes := slices.Sorted(slices.Values(req.GetNodes()))
			// The notes cover the machines that the caller may read and that the request selects,
			// by ID or by customer. A request that names neither selects all machines. If sending
			// fails, the summary uses the last notes, or says which facts are unknown.
			_ = m.sendNotes(r.Context(), notesInterval, func(d *fleetv1.Machine) bool {
				_, isNamed := slices.BinarySearch(nodes, d.GetId())
				return scope.Has(d.GetId()) && (isNamed || len(nodes)+len(req.GetCustomers()) == 0 || slices.Contains(req.GetCustomers(), identity.CustomerCode(d.GetCustomer())))
			})
		}

		r.Body = io.NopCloser(bytes.NewReader(body))
		next.ServeHTTP(w, r)
	})
}

// needsFreshNotes reports whether a summary's period may, in some time zone, end after the last
// hourly notes.
func needsFreshNotes(req *fleetv1.RenderReportRequest) bool {
	_, to, err := report.MonthPeriod(req.GetMonth(), req.GetUntil(), time.Now())
	return err != nil || time.Since(to) < 2*24*time.Hour
}

// sendNotes sends the telemetry program the current condition of the wanted machines, and their
// work within lookBack, extended to the start of the first day.
func (m *monitor) sendNotes(ctx context.Context, lookBack time.Duration, wanted func(*fleetv1.Machine) bool) error {
	now := time.Now()
	since := now.Add(-lookBack).Truncate(24 * time.Hour)
	var wantedIDs []string
	for d := range m.controller.Roster().Devices() {
		if !d.GetPrivate() && wanted(d) {
			wantedIDs = append(wantedIDs, d.GetId())
		}
	}

	catalog := fleetv1connect.NewCatalogServiceClient(rpc.Client(unfilteredClient{m.controller.Unguarded()}, controller.URL))
	work := auditedWork(m.controller.State().Snapshot().Audit(), since)
	backups := m.backups.Conditions(now)
	unplanned := m.backups.Unplanned(now)

	for nodes := range slices.Chunk(wantedIDs, notesBatchSize) {
		notes, err := report.TakeNotes(ctx, catalog, nodes, since, now)
		if err != nil {
			return err
		}
		for _, node := range nodes {
			notes.Work[node] = append(notes.Work[node], work[node]...)
			if c := notes.Conditions[node]; c != nil {
				c.Backups = backups[node]
				c.Unplanned = unplanned[node]
				c.BackedUpElsewhere = fleet.IsBackedUpElsewhere(m.controller.Roster().Machine(node))
			}
		}

		if err := m.addVulnerabilityNotes(ctx, notes, nodes, since); err != nil {
			return err
		}
		if err := program.PostJSON(ctx, m.telemetry.Do, report.NotesPath, notes); err != nil {
			return err
		}
	}
	return nil
}

// patchRun matches the audit log's description of a job with the action patch.apply.
var patchRun = regexp.MustCompile(`^job \w+ \(work \w+\): patch apply\b`)

// auditedWork lists the sessions and job runs that began at or after since, by the machine's
// NodeID. It leaves out self-tests and failed sessions. It copies neither reasons nor commands,
// since these may mention other customers.
func auditedWork(log audit.Log, since time.Time) map[string][]report.Work {
	workByNode := map[string][]report.Work{}
	// abortedAt maps a session's ID to the time at which the machine aborted it. The log is read
	// backwards, so a session's end is seen before its start.
	abortedAt := map[string]int64{}
	for _, raw := range log.Before(log.Size()) {
		var r warrenv1.AuditRecord
		if proto.Unmarshal(raw, &r) != nil || r.GetTime() < since.UnixMilli() {
			break
		}
		values := map[string]string{}
		for _, v := range r.GetAfter() {
			values[v.GetName()] = v.GetValue()
		}

		count := 1
		cause := values["cause"]
		if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_SESSION_ENDED && values["verb"] != report.Job && wasAborted(cause) {
			abortedAt[values["session"]] = noteTime(&r)
		}
		// Two kinds of record count as work: a note of a job, which may stand for several runs, and
		// the opening of a session.
		if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_SESSION_NOTED && values["verb"] == report.Job {
			count, cause = audit.ParseRepeats(cause)
		} else if r.GetAct() != warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED {
			continue
		}

		end, isAborted := abortedAt[values["session"]]
		failed := isAborted && end-noteTime(&r) < failedSessionWindow.Milliseconds()
		if failed || r.GetReason() == report.SelfTestReason {
			continue
		}

		w, node := report.Work{Time: r.GetTime() / 1000, Kind: values["verb"]}, hex.EncodeToString(r.GetTarget().GetId())
		if w.Kind == report.Job && patchRun.MatchString(cause) {
			w.Kind = report.PatchJob
		}
		workByNode[node] = append(workByNode[node], slices.Repeat([]report.Work{w}, count)...)
	}
	return workByNode
}

// failedSessionWindow is how soon after its start the machine must abort a session for it to count
// as failed. It is long enough to cover the wait for a user's consent.
const failedSessionWindow = 2 * time.Minute

// wasAborted reports whether the note of a session's end says that the machine ended the session,
// for example for lack of a display or of consent.
func wasAborted(note string) bool {
	errorPrefix := (&session.EndError{}).Error() // the error's text without a reason
	return strings.Contains(note, errorPrefix)
}

// noteTime returns the time of a session's audit record by the machine's own clock, in Unix
// milliseconds.
func noteTime(r *warrenv1.AuditRecord) int64 {
	var note warrenv1.Note
	_ = proto.Unmarshal(r.GetNote().GetPayload(), &note) // the controller has verified it
	return note.GetTime()
}

// unfilteredClient marks its requests as coming from a caller who may read everything.
type unfilteredClient struct{ next rpc.HTTPClient }

func (c unfilteredClient) Do(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(fleet.UnfilteredHeader, "1")
	return c.next.Do(r)
}
