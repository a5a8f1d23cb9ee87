package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/internal/rpc"
)

// Source holds the services from which reports get their facts. All of them are called with the
// rights of one reader.
type Source struct {
	// Mesh is the mesh's name.
	Mesh    string
	Search  func(context.Context, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error)
	Catalog fleetv1connect.CatalogServiceClient
	Query   fleetv1connect.QueryServiceClient
	Alerts  fleetv1connect.AlertServiceClient
	// Summaries is needed only for the report Summary.
	Summaries fleetv1connect.SummaryServiceClient
	// CheckMoves returns an error if Query would count time that one of the machines spent with
	// another customer. It may be nil.
	CheckMoves func(machines []*fleetv1.SearchHit, since time.Time) error
}

// subject says which machines and which period a report covers, and in which language it is
// written.
type subject struct {
	// machines are sorted by customer, site and name.
	machines     []*fleetv1.SearchHit
	since, until time.Time
	// presentCustomer is true if the report leaves out the time in which a machine belonged to
	// another customer. It is set whenever there is a selector, since such a report may be sent to
	// a customer.
	presentCustomer bool
	Language
}

// builder builds the table of one kind of report.
type builder func(Source, context.Context, subject) (*table, error)

const (
	day           = 24 * time.Hour
	defaultPeriod = 30 * day
	maxPeriod     = 400 * day
)

// parseOptions checks the options that a request and a schedule have in common, and returns the
// named report's builder and the time zone. The builder is nil for a summary.
func parseOptions(name, format, timezone, language string) (builder, *time.Location, error) {
	build := map[string]builder{
		"health": Source.buildHealth, "availability": Source.buildAvailability, "inventory": Source.buildInventory, "changes": Source.buildChanges,
	}[name]
	if build == nil && name != Summary {
		return nil, nil, rpc.Refuse(connect.CodeInvalidArgument, "health, availability, inventory, changes or summary", "there is no report named %q", name)
	}

	if _, err := ParseLanguage(language); err != nil {
		return nil, nil, err
	}
	if format != "" && format != "html" && format != "csv" {
		return nil, nil, rpc.Refuse(connect.CodeInvalidArgument, "--format html, or --format csv", "there is no format named %q", format)
	}
	zone, err := time.LoadLocation(timezone)
	if err != nil {
		return nil, nil, rpc.Refuse(connect.CodeInvalidArgument, "a name such as Europe/Berlin or UTC", "unknown time zone %q", timezone)
	}
	return build, zone, nil
}

// Render makes the report that req asks for. A report covers the present state, a period that ends
// now, or a month.
func Render(ctx context.Context, src Source, req *fleetv1.RenderReportRequest, now time.Time) (*fleetv1.RenderedReport, error) {
	out, unmatchedWords, err := renderUntil(ctx, src, req, now, now)
	l := Language(out.GetLanguage())

	// These hints go only into out.Summary. They stay out of the page and of mail, since a
	// suggestion may name another customer.
	for _, word := range unmatchedWords[:min(len(unmatchedWords), 3)] {
		if out.GetMachines() > 0 {
			out.Summary += l.T(" No machine matches %s.", " Kein Gerät passt zu %s.", word)
		}
		if suggestion := src.suggestGroup(ctx, word); suggestion != "" {
			out.Summary += l.T(" Did you mean %s?", " Meinten Sie %s?", suggestion)
		}
	}
	return out, err
}

// newSubject returns the subject of req, without its machines. The period ends at until, unless req
// selects a month.
func newSubject(req *fleetv1.RenderReportRequest, until time.Time) (s subject, err error) {
	s = subject{since: until.Add(-defaultPeriod), until: until, Language: Language(strings.ToLower(req.GetLanguage()))}
	s.presentCustomer = len(req.GetSelector()) > 0

	if req.GetMonth()+req.GetUntil() != "" {
		if req.GetReport() == "health" || req.GetReport() == "inventory" {
			return s, rpc.Refuse(connect.CodeInvalidArgument, "the report summary, or leave out --month and --until", "the report %s shows only how things are now", req.GetReport())
		}
		if s.since, s.until, err = MonthPeriod(req.GetMonth(), req.GetUntil(), until); err != nil {
			return s, err
		}
	}
	if req.GetSince() != 0 {
		s.since = time.UnixMilli(req.GetSince()).In(until.Location())
	}

	if !s.since.Before(s.until) || until.Sub(s.since) > maxPeriod {
		return s, rpc.Refuse(connect.CodeInvalidArgument, "--since 30d", "a report's period must start within the last 400 days")
	}
	return s, nil
}

// renderUntil makes a report whose period ends at until, unless req selects a month. It also
// returns the groups in the selector that match no machine.
func renderUntil(ctx context.Context, src Source, req *fleetv1.RenderReportRequest, until, now time.Time) (*fleetv1.RenderedReport, []string, error) {
	build, zone, err := parseOptions(req.GetReport(), req.GetFormat(), cmp.Or(req.GetTimezone(), "Local"), req.GetLanguage())
	switch {
	case err != nil:
		return nil, nil, err
	// build is nil for a summary, which always covers a calendar month.
	case req.GetSince() != 0 && (build == nil || req.GetMonth() != ""):
		return nil, nil, rpc.Refuse(connect.CodeInvalidArgument, "--month "+now.Format(MonthLayout)+" without --since", "this report covers a calendar month")
	case build == nil:
		out, err := src.renderSummary(ctx, req)
		return out, nil, err
	}

	s, err := newSubject(req, until.In(zone))
	if err != nil {
		return nil, nil, err
	}
	var withheld int
	if s.machines, withheld, err = src.selectMachines(ctx, req.GetSelector()); err != nil {
		return nil, nil, err
	}

	t, err := build(src, ctx, s)
	if err != nil {
		return nil, nil, err
	}
	if len(s.machines) == 0 {
		t.summary = s.T("No machine matches.", "Kein Gerät passt zur Auswahl.")
	}
	unmatchedWords := unmatchedGroups(req.GetSelector(), s.machines)
	if withheld > 0 {
		t.summary += s.T(" Left out for lack of access: %s.", " Mangels Zugriff ausgelassen: %s.", s.Machines(withheld, false))
		unmatchedWords = nil // a group may match the withheld machines
	}

	now = now.In(zone)
	out := &fleetv1.RenderedReport{
		Filename: fmt.Sprintf("%s-%s.%s", req.GetReport(), now.Format(time.DateOnly), cmp.Or(req.GetFormat(), "html")),
		Machines: uint32(len(s.machines)), Summary: t.summary, Title: t.title, Language: s.Code(),
	}
	if req.GetFormat() == "csv" {
		out.ContentType = "text/csv; charset=utf-8"
		out.Content = t.renderCSV()
		return out, unmatchedWords, nil
	}
	out.ContentType, out.Content = "text/html; charset=utf-8", t.renderHTML(s.Language, src.Mesh, s.DescribeSelector(req.GetSelector()), now)
	return out, unmatchedWords, nil
}

// selectMachines returns the selected machines that the reader may read, sorted by customer, site
// and name. withheld counts the selected machines that the reader may not read.
func (src Source) selectMachines(ctx context.Context, selector []string) (hits []*fleetv1.SearchHit, withheld int, err error) {
	found, err := src.Search(ctx, &fleetv1.SearchRequest{Selector: selector})
	if err != nil {
		return nil, 0, err
	}
	// NoInventory and NoAgentless say why the search could not get the inventories, or the devices
	// without an agent.
	if reason := found.GetNoInventory(); reason != "" {
		return nil, 0, rpc.Refuse(connect.CodeUnavailable, "warren controllers", "a report needs a controller: %s", reason)
	}
	if missing := found.GetNoAgentless(); missing != "" {
		return nil, 0, rpc.Refuse(connect.CodeUnavailable, "warren controllers", "a report needs a controller: %s", strings.TrimSuffix(missing, "."))
	}

	for _, hit := range found.GetHits() {
		switch {
		// Reports do not cover these.
		case hit.GetRecord().GetRevoked(), hit.GetInventoryState() == fleetv1.InventoryState_INVENTORY_STATE_NO_AGENT:
		case hit.GetInventoryState() == fleetv1.InventoryState_INVENTORY_STATE_NO_ACCESS:
			withheld++
		default:
			hits = append(hits, hit)
		}
	}
	if len(hits) == 0 && withheld > 0 {
		return nil, 0, rpc.Refuse(connect.CodePermissionDenied, "ask an admin for a grant", "you have no access to any of the selected machines")
	}

	slices.SortFunc(hits, func(x, y *fleetv1.SearchHit) int {
		a := x.GetRecord()
		b := y.GetRecord()
		return cmp.Or(cmp.Compare(a.GetCustomer(), b.GetCustomer()), cmp.Compare(a.GetSite(), b.GetSite()), cmp.Compare(a.GetName(), b.GetName()))
	})
	return hits, withheld, nil
}

// DescribeSelector returns a selector as a report's heading shows it.
func (l Language) DescribeSelector(selector []string) string {
	return cmp.Or(strings.Join(selector, ", "), l.T("all machines", "alle Geräte"))
}

func (s subject) describePeriod() string {
	return s.T("%s to %s", "%s bis %s", s.formatTime(s.since), s.formatTime(s.until))
}

func isPrivate(hit *fleetv1.SearchHit) bool { return hit.GetRecord().GetOwnership() == "byod" }

func isAgentless(hit *fleetv1.SearchHit) bool { return hit.GetRecord().GetAgentless() != nil }

func machineIDs(hits []*fleetv1.SearchHit) []string {
	out := make([]string, len(hits))
	for i, hit := range hits {
		out[i] = hit.GetRecord().GetId()
	}
	return out
}
