package assess

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/loans"
	"warren/fleet/report"
)

// The bounds of one answer. That of operations also bounds its time, since each is one walk.
const (
	maxOperations = 500
	maxBlockers   = 10
	maxDecisions  = 500
	maxFindings   = 100
)

// Readiness implements AssessService.
func (s service) Readiness(ctx context.Context, req *registerv1.ReadinessRequest) (*registerv1.ReadinessResponse, error) {
	language, err := report.ParseLanguage(req.GetLanguage())
	if err != nil {
		return nil, err
	}
	register, g, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	out := readiness(g)
	if req.GetFormat() != "" {
		document := readinessReport{language, g.Scope, out}.document()
		out.Rendered, err = document.Render(req.GetFormat(), language, register.Host.Machine.MeshName, time.Now())
	}
	return out, err
}

func readiness(g graph) *registerv1.ReadinessResponse {
	b, of := g.Book, subjectsOf(g)
	out := &registerv1.ReadinessResponse{Steps: steps(g, of), TotalOperations: uint32(len(of.operations)), Freshness: b.Freshness}
	scores := scorer{graph: g, nodes: make(map[nodeKey]*node, len(of.first))}
	for _, operation := range of.operations[:min(len(of.operations), maxOperations)] {
		out.Operations = append(out.Operations, scores.score(operation))
	}
	for _, r := range of.needed {
		if len(reasons(g, r)) > 0 && decisionAbout(g, r) == nil {
			out.TotalUndecided++
			if len(out.GetUndecided()) < maxFindings {
				out.Undecided = append(out.Undecided, blocker(g, r))
			}
		}
	}

	var decisions, conflicts []*book.Row
	for r := range b.In(g.Scope, "") {
		switch {
		case r.Table == book.Vendors:
			out.Vendors++
		case r.Table == book.Decisions:
			decisions = append(decisions, r)
		case r.Table == book.Components && !impact.Gone(r):
			out.Components++
			if len(b.Linked(r, "conflicts_with")) > 0 {
				conflicts = append(conflicts, r)
			}
		}
	}
	states, _ := b.Table(book.Decisions).Field("state")
	impact.SortBy(decisions, func(r *book.Row) int {
		const never = math.MaxInt32 >> 8 // later than any date, and leaves room for the state
		return max(slices.Index(states.Choices, r.Get("state")), 0)*(never+1) + cmp.Or(int(r.Date("due")), never)
	})
	impact.Sort(conflicts)
	out.Decisions, out.TotalDecisions = messages(b, decisions, maxDecisions)
	out.Conflicts, out.TotalConflicts = messages(b, conflicts, maxFindings)
	return out
}

func messages(b *book.Book, all []*book.Row, limit int) (out []*registerv1.Row, total uint32) {
	for _, r := range all[:min(len(all), limit)] {
		out = append(out, b.Message(r))
	}
	return out, uint32(len(all))
}

// steps says how far each of the four is.
func steps(g graph, of subjects) []*registerv1.ReadinessStep {
	mapped, assessed := &registerv1.ReadinessStep{Name: "map", Total: uint32(len(of.operations))}, &registerv1.ReadinessStep{Name: "assess"}
	continuity := &registerv1.ReadinessStep{Name: "continuity"}
	for _, operation := range of.operations {
		for range g.Needs(operation) {
			mapped.Done++
			break
		}
		if !impact.Critical(operation) {
			continue
		}
		continuity.Total++
		if slices.ContainsFunc(g.Book.Backlinks(operation), func(l book.Backlink) bool {
			return l.Row.Table == book.Runbooks && g.Scope.Has(l.Row.Customer)
		}) {
			continuity.Done++
		}
	}
	questions := newTally(g.models)
	for _, r := range of.all() {
		questions.add(r)
	}
	assessed.Total = questions.all
	assessed.Done = questions.all - questions.open
	laptops := loans.CoverageOf(g.Book, g.Scope)
	return []*registerv1.ReadinessStep{mapped, assessed, {Name: "hardware", Done: uint32(laptops.Have), Total: uint32(laptops.Should)}, continuity}
}

// deciding gives those of a row's questions on which its readiness depends.
func deciding(r *book.Row) []string {
	return slices.DeleteFunc(questionsOf(r), func(key string) bool { return key != manageable && key != reachable })
}

func isReady(g graph, r *book.Row) bool {
	keys := deciding(r)
	return len(keys) > 0 && !slices.ContainsFunc(keys, func(key string) bool { return g.models.answer(r, key) != yes })
}

// reasons says why a row is not ready for remote work. It is empty where that is unknown.
func reasons(g graph, r *book.Row) (out []string) {
	if impact.Gone(r) {
		return []string{r.Get("state")}
	}
	for _, key := range deciding(r) {
		if g.models.answer(r, key) == no {
			out = append(out, key)
		}
	}
	return out
}

func blocker(g graph, r *book.Row) *registerv1.ReadinessBlocker {
	out := &registerv1.ReadinessBlocker{Component: impact.Brief(r), Reasons: reasons(g, r), Proposal: "replace", Decision: impact.Brief(decisionAbout(g, r))}
	switch first := out.GetReasons()[0]; {
	case first == reachable:
		out.Proposal = "improve remote access"
	case first == manageable && r.Kind() == "server" && !r.Facts.GetVirtual():
		out.Proposal = "virtualise"
	}
	return out
}

// decisionAbout gives the decision that deals with a component which is not ready, or nil. One
// that is done has evidently not helped, unless it was to keep the component as it is.
func decisionAbout(g graph, r *book.Row) *book.Row {
	for _, l := range g.Book.Backlinks(r) {
		if d := l.Row; d.Table == book.Decisions && l.Key == "about" && (g.Scope.Has(d.Customer) || d.Customer == "") {
			if state := d.Get("state"); state != "rejected" && (state != "done" || d.Get("action") == "keep") {
				return d
			}
		}
	}
	return nil
}
