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

// Source is where reports get their facts, all with the rights of one reader.
type Source struct {
	// Mesh is the mesh's name.
	Mesh    string
	Search  func(context.Context, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error)
	Catalog fleetv1connect.CatalogServiceClient
	Query   fleetv1connect.QueryServiceClient
	Alerts  fleetv1connect.AlertServiceClient
	// Summaries is needed only for the report Summary.
	Summaries fleetv1connect.SummaryServiceClient
	// CheckMoves fails if Query would count any machine's time with another customer. It may be nil.
	CheckMoves func(machines []*fleetv1.SearchHit, since time.Time) error
}

// subject is what one report covers.
type subject struct {
	// machines are sorted by customer, site and name.
	machines     []*fleetv1.SearchHit
	since, until time.Time
	// presentCustomer leaves out the time in which a machine was another customer's. It is set with any
	// selector, since such a report may be sent to a customer.
	presentCustomer bool
	Language
}

type builder func(Source, context.Context, subject) (*table, error)

const (
	day           = 24 * time.Hour
	defaultPeriod = 30 * day
	maxPeriod     = 400 * day
)

// options checks what a request and a schedule have in common. A summary has no builder.
func options(name, format, timezone, language string) (builder, *time.Location, error) {
	build := map[string]builder{
		"health": Source.health, "availability": Source.availability, "inventory": Source.inventory, "changes": Source.changes,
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

// Render makes a report of how things are now, of the period that ends now, or of a month.
func Render(ctx context.Context, src Source, req *fleetv1.RenderReportRequest, now time.Time) (*fleetv1.RenderedReport, error) {
	out, unmatched, err := render(ctx, src, req, now, now)
	l := Language(out.GetLanguage())
	// This stays out of the page and of mail, since a near match may be another customer.
	for _, word := range unmatched[:min(len(unmatched), 3)] {
		if out.GetMachines() > 0 {
			out.Summary += l.T(" No machine matches %s.", " Kein Gerät passt zu %s.", word)
		}
		if near := src.nearMatch(ctx, word); near != "" {
			out.Summary += l.T(" Did you mean %s?", " Meinten Sie %s?", near)
		}
	}
	return out, err
}

// periodOf is the subject without its machines. Its period ends at until, unless req names a month.
func periodOf(req *fleetv1.RenderReportRequest, until time.Time) (s subject, err error) {
	s = subject{since: until.Add(-defaultPeriod), until: until, Language: Language(strings.ToLower(req.GetLanguage()))}
	s.presentCustomer = len(req.GetSelector()) > 0
	if req.GetMonth()+req.GetUntil() != "" {
		if req.GetReport() == "health" || req.GetReport() == "inventory" {
			return s, rpc.Refuse(connect.CodeInvalidArgument, "the report summary, or leave out --month and --until", "the report %s shows only how things are now", req.GetReport())
		}
		if s.since, s.until, err = Month(req.GetMonth(), req.GetUntil(), until); err != nil {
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

// render also gives the groups of the selector that match nothing.
func render(ctx context.Context, src Source, req *fleetv1.RenderReportRequest, until, now time.Time) (*fleetv1.RenderedReport, []string, error) {
	build, zone, err := options(req.GetReport(), req.GetFormat(), cmp.Or(req.GetTimezone(), "Local"), req.GetLanguage())
	switch {
	case err != nil:
		return nil, nil, err
	case req.GetSince() != 0 && (build == nil || req.GetMonth() != ""):
		return nil, nil, rpc.Refuse(connect.CodeInvalidArgument, "--month "+now.Format(MonthLayout)+" without --since", "this report covers a calendar month")
	case build == nil:
		out, err := src.summary(ctx, req)
		return out, nil, err
	}
	s, err := periodOf(req, until.In(zone))
	if err != nil {
		return nil, nil, err
	}
	var withheld int
	if s.machines, withheld, err = src.machines(ctx, req.GetSelector()); err != nil {
		return nil, nil, err
	}
	t, err := build(src, ctx, s)
	if err != nil {
		return nil, nil, err
	}
	if len(s.machines) == 0 {
		t.summary = s.T("No machine matches.", "Kein Gerät passt zur Auswahl.")
	}
	missed := unmatched(req.GetSelector(), s.machines)
	if withheld > 0 {
		t.summary += s.T(" Left out for lack of access: %s.", " Mangels Zugriff ausgelassen: %s.", s.Machines(withheld, false))
		missed = nil // they may be what a group matches
	}
	now = now.In(zone)
	out := &fleetv1.RenderedReport{
		Filename: fmt.Sprintf("%s-%s.%s", req.GetReport(), now.Format(time.DateOnly), cmp.Or(req.GetFormat(), "html")),
		Machines: uint32(len(s.machines)), Summary: t.summary, Title: t.title, Language: s.Code(),
	}
	if req.GetFormat() == "csv" {
		out.ContentType = "text/csv; charset=utf-8"
		out.Content = t.csv()
		return out, missed, nil
	}
	out.ContentType, out.Content = "text/html; charset=utf-8", t.html(s.Language, src.Mesh, s.Selection(req.GetSelector()), now)
	return out, missed, nil
}

// machines are the selected ones that the reader may read, and how many others there are.
func (src Source) machines(ctx context.Context, selector []string) (hits []*fleetv1.SearchHit, withheld int, err error) {
	found, err := src.Search(ctx, &fleetv1.SearchRequest{Selector: selector})
	if err != nil {
		return nil, 0, err
	}
	if reason := found.GetNoInventory(); reason != "" {
		return nil, 0, rpc.Refuse(connect.CodeUnavailable, "warren controllers", "a report needs a controller: %s", reason)
	}
	if missing := found.GetNoAgentless(); missing != "" {
		return nil, 0, rpc.Refuse(connect.CodeUnavailable, "warren controllers", "a report needs a controller: %s", strings.TrimSuffix(missing, "."))
	}
	for _, hit := range found.GetHits() {
		switch {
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

// Selection is a selector as a heading has it.
func (l Language) Selection(selector []string) string {
	return cmp.Or(strings.Join(selector, ", "), l.T("all machines", "alle Geräte"))
}

func (s subject) period() string {
	return s.T("%s to %s", "%s bis %s", s.minute(s.since), s.minute(s.until))
}

func private(hit *fleetv1.SearchHit) bool { return hit.GetRecord().GetOwnership() == "byod" }

func agentless(hit *fleetv1.SearchHit) bool { return hit.GetRecord().GetAgentless() != nil }

func ids(hits []*fleetv1.SearchHit) []string {
	out := make([]string, len(hits))
	for i, hit := range hits {
		out[i] = hit.GetRecord().GetId()
	}
	return out
}
