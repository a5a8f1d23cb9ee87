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

const (
	notesEvery = time.Hour
	// lateWork is how long after it was done a machine that was away may still report work.
	lateWork = 7 * 24 * time.Hour
	// notesBatch is how many machines one request to the telemetry program has.
	notesBatch = 1000
	// maxSummaryRequest has room for the IDs of 100,000 devices.
	maxSummaryRequest = 8 << 20
)

// summaryZone is the time zone of a summary's schedule: the one given, else the customer's. It
// first makes the summary, so that a mistyped selector is refused now and not next month.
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

// readDocument returns the revision in force. It leaves body empty where there is no such document.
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
	req.LogoType = checked.GetLogoType() // the rest is signed as the admin gave it, whatever a controller says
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

// keepNotes tells the history every hour what only the node knows.
func (m *monitor) keepNotes(ctx context.Context) error {
	for wait := time.Minute; retry.Pause(ctx, wait); {
		wait = notesEvery
		if err := m.sendNotes(ctx, lateWork, func(*fleetv1.Machine) bool { return true }); err != nil && ctx.Err() == nil {
			m.machine.Log.Warn("the history got no notes", "err", err)
			wait = 5 * time.Minute
		}
	}
	return nil
}

// afterNotes brings the history of a summary's machines up to date before next makes it.
func (m *monitor) afterNotes(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxSummaryRequest))
		if err != nil {
			controller.Refuse(w, r, fault.New(fault.Invalid, "the summary is of too many machines").Try("one customer or site at a time"))
			return
		}
		if req := new(fleetv1.RenderSummaryRequest); proto.Unmarshal(body, req) == nil && endsLately(req.GetRequest()) {
			scope := m.controller.Roster().Scope(r.Header)
			nodes := slices.Sorted(slices.Values(req.GetNodes()))
			// Without fresh notes the summary goes by the last ones, or says what is unknown.
			_ = m.sendNotes(r.Context(), notesEvery, func(d *fleetv1.Machine) bool {
				_, named := slices.BinarySearch(nodes, d.GetId())
				return scope.Has(d.GetId()) && (named || len(nodes)+len(req.GetCustomers()) == 0 || slices.Contains(req.GetCustomers(), identity.CustomerCode(d.GetCustomer())))
			})
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		next.ServeHTTP(w, r)
	})
}

// endsLately reports whether a summary may reach, in some time zone, beyond the last hourly notes.
func endsLately(req *fleetv1.RenderReportRequest) bool {
	_, to, err := report.Month(req.GetMonth(), req.GetUntil(), time.Now())
	return err != nil || time.Since(to) < 2*24*time.Hour
}

// sendNotes gives the history the conditions of some machines, and the work of the days that lie within back.
func (m *monitor) sendNotes(ctx context.Context, back time.Duration, wanted func(*fleetv1.Machine) bool) error {
	now := time.Now()
	since := now.Add(-back).Truncate(24 * time.Hour)
	var all []string
	for d := range m.controller.Roster().Devices() {
		if !d.GetPrivate() && wanted(d) {
			all = append(all, d.GetId())
		}
	}
	catalog := fleetv1connect.NewCatalogServiceClient(rpc.Client(unfiltered{m.controller.Unguarded()}, controller.URL))
	work := auditedWork(m.controller.State().Snapshot().Audit(), since)
	backups := m.backups.Conditions(now)
	unplanned := m.backups.Unplanned(now)
	for nodes := range slices.Chunk(all, notesBatch) {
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
		if err := m.noteVulnerabilities(ctx, notes, nodes, since); err != nil {
			return err
		}
		if err := program.Post(ctx, m.telemetry.Do, report.NotesPath, notes); err != nil {
			return err
		}
	}
	return nil
}

// patchRun matches what the audit log says of a job with the action patch.apply.
var patchRun = regexp.MustCompile(`^job \w+ \(work \w+\): patch apply\b`)

// auditedWork lists the sessions and runs of jobs that began since a time, by machine, without
// self-tests and failed sessions. It takes neither reasons nor commands, which may speak of other customers.
func auditedWork(log audit.Log, since time.Time) map[string][]report.Work {
	out := map[string][]report.Work{}
	brokenOff := map[string]int64{} // when each session was broken off, by its id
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
		what := values["cause"]
		if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_SESSION_ENDED && values["verb"] != report.Job && wasBrokenOff(what) {
			brokenOff[values["session"]] = notedAt(&r)
		}
		if r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_SESSION_NOTED && values["verb"] == report.Job {
			count, what = audit.ParseRepeats(what)
		} else if r.GetAct() != warrenv1.AuditAct_AUDIT_ACT_SESSION_OPENED {
			continue
		}

		end, isBrokenOff := brokenOff[values["session"]]
		failed := isBrokenOff && end-notedAt(&r) < failsWithin.Milliseconds()
		if failed || r.GetReason() == report.SelfTestReason {
			continue
		}

		w, node := report.Work{Time: r.GetTime() / 1000, Kind: values["verb"]}, hex.EncodeToString(r.GetTarget().GetId())
		if w.Kind == report.Job && patchRun.MatchString(what) {
			w.Kind = report.PatchJob
		}
		out[node] = append(out[node], slices.Repeat([]report.Work{w}, count)...)
	}
	return out
}

// failsWithin is how soon after its start a session that the machine breaks off counts as failed. It
// covers the wait for a person's consent.
const failsWithin = 2 * time.Minute

// wasBrokenOff reports whether the note of a session's end says that the machine has ended it, for
// example for lack of a display or of consent.
func wasBrokenOff(note string) bool {
	beginning := (&session.EndError{}).Error() // its text up to the reason
	return strings.Contains(note, beginning)
}

// notedAt is the time of a session's record by the machine's own clock, in Unix milliseconds.
func notedAt(r *warrenv1.AuditRecord) int64 {
	var note warrenv1.Note
	_ = proto.Unmarshal(r.GetNote().GetPayload(), &note) // the controller has verified it
	return note.GetTime()
}

// unfiltered asks this controller as one who may read everything.
type unfiltered struct{ next rpc.HTTPClient }

func (c unfiltered) Do(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set(fleet.UnfilteredHeader, "1")
	return c.next.Do(r)
}
