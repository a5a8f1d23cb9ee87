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

// The most entries in each list of a response. maxOperations also bounds the time that a response
// takes, since each operation costs one walk through the graph.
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
	g, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	response := readiness(g)
	if req.GetFormat() != "" {
		document := readinessReport{language, g.Scope, response}.document()
		response.Rendered, err = document.Render(req.GetFormat(), language, s.register.Host.Machine.MeshName, time.Now())
	}
	return response, err
}

// readiness scores the operations of a scope, and lists the obstacles, decisions and conflicts.
func readiness(g graph) *registerv1.ReadinessResponse {
	b := g.Book
	toAssess := allSubjects(g)
	operations := toAssess.operations
	response := &registerv1.ReadinessResponse{Steps: progress(g, toAssess), TotalOperations: uint32(len(operations)), Freshness: b.Freshness}
	scores := scorer{graph: g, nodes: make(map[nodeKey]*scoreNode, len(toAssess.needed))}
	for _, operation := range operations[:min(len(operations), maxOperations)] {
		response.Operations = append(response.Operations, scores.score(operation))
	}
	for _, r := range toAssess.needed {
		if len(notReadyReasons(g, r)) > 0 && decisionAbout(g, r) == nil {
			response.TotalUndecided++
			if len(response.GetUndecided()) < maxFindings {
				response.Undecided = append(response.Undecided, describeBlocker(g, r))
			}
		}
	}

	var decisions, conflicts []*book.Row
	for r := range b.In(g.Scope, "") {
		switch {
		case r.Table == book.Vendors:
			response.Vendors++
		case r.Table == book.Decisions:
			decisions = append(decisions, r)
		case r.Table == book.Components && !impact.Gone(r):
			response.Components++
			if len(b.Linked(r, "conflicts_with")) > 0 {
				conflicts = append(conflicts, r)
			}
		}
	}
	sortDecisions(b, decisions)
	impact.Sort(conflicts)
	response.Decisions, response.TotalDecisions = firstMessages(b, decisions, maxDecisions)
	response.Conflicts, response.TotalConflicts = firstMessages(b, conflicts, maxFindings)
	return response
}

// sortDecisions orders decisions by their state, as the table lists the states, and then by the day
// on which they are due.
func sortDecisions(b *book.Book, decisions []*book.Row) {
	const never = math.MaxInt32 >> 8 // later than any date, and leaves room for the state
	states, _ := b.Table(book.Decisions).Field("state")
	impact.SortBy(decisions, func(decision *book.Row) int {
		state := max(slices.Index(states.Choices, decision.Get("state")), 0)
		due := cmp.Or(int(decision.Date("due")), never)
		return state*(never+1) + due
	})
}

// firstMessages returns up to limit rows as the API shows them, and the number of all rows.
func firstMessages(b *book.Book, rows []*book.Row, limit int) (messages []*registerv1.Row, total uint32) {
	for _, r := range rows[:min(len(rows), limit)] {
		messages = append(messages, b.Message(r))
	}
	return messages, uint32(len(rows))
}

// progress says how far each of the four steps towards remote work has come.
func progress(g graph, toAssess subjects) []*registerv1.ReadinessStep {
	mapped := &registerv1.ReadinessStep{Name: "map", Total: uint32(len(toAssess.operations))}
	continuity := &registerv1.ReadinessStep{Name: "continuity"}
	for _, operation := range toAssess.operations {
		if needsAnything(g, operation) {
			mapped.Done++
		}
		if impact.Critical(operation) {
			continuity.Total++
			if hasRunbook(g, operation) {
				continuity.Done++
			}
		}
	}

	questions := newQuestionCount(g.models)
	for _, r := range toAssess.all() {
		questions.add(r)
	}
	assessed := &registerv1.ReadinessStep{Name: "assess", Done: questions.total - questions.open, Total: questions.total}

	laptops := loans.CoverageOf(g.Book, g.Scope)
	hardware := &registerv1.ReadinessStep{Name: "hardware", Done: uint32(laptops.Have), Total: uint32(laptops.Should)}
	return []*registerv1.ReadinessStep{mapped, assessed, hardware, continuity}
}

func needsAnything(g graph, operation *book.Row) bool {
	for range g.Needs(operation) {
		return true
	}
	return false
}

func hasRunbook(g graph, operation *book.Row) bool {
	return slices.ContainsFunc(g.Book.Backlinks(operation), func(link book.Backlink) bool {
		return link.Row.Table == book.Runbooks && g.Scope.Has(link.Row.Customer)
	})
}

// readinessQuestions returns the questions about a row on which its readiness depends.
func readinessQuestions(r *book.Row) []string {
	return slices.DeleteFunc(questionsOf(r), func(key string) bool { return key != manageable && key != reachable })
}

// isReady reports whether a row has questions on which its readiness depends, and yes answers all of them.
func isReady(g graph, r *book.Row) bool {
	questions := readinessQuestions(r)
	for _, key := range questions {
		if g.models.answer(r, key) != yes {
			return false
		}
	}
	return len(questions) > 0
}

// notReadyReasons says why a row is not ready for remote work: "retired", "lost", or the questions that
// are answered with no. It is empty for a row that is ready, and for one whose readiness is unknown.
func notReadyReasons(g graph, r *book.Row) (reasons []string) {
	if impact.Gone(r) {
		return []string{r.Get("state")}
	}
	for _, key := range readinessQuestions(r) {
		if g.models.answer(r, key) == no {
			reasons = append(reasons, key)
		}
	}
	return reasons
}

// describeBlocker returns the reasons, the proposal and any decision for a row, which has to be one
// that is not ready.
func describeBlocker(g graph, r *book.Row) *registerv1.ReadinessBlocker {
	reasons := notReadyReasons(g, r)
	proposal := "replace"
	switch {
	case reasons[0] == reachable:
		proposal = "improve remote access"
	case reasons[0] == manageable && r.Kind() == "server" && !r.Facts.GetVirtual():
		proposal = "virtualise"
	}
	return &registerv1.ReadinessBlocker{Component: impact.Brief(r), Reasons: reasons, Proposal: proposal, Decision: impact.Brief(decisionAbout(g, r))}
}

// decisionAbout returns the decision that deals with a component which is not ready, or nil. A decision
// that is done has evidently not helped, unless it was to keep the component as it is.
func decisionAbout(g graph, r *book.Row) *book.Row {
	for _, link := range g.Book.Backlinks(r) {
		decision := link.Row
		if decision.Table != book.Decisions || link.Key != "about" {
			continue
		}
		inScope := g.Scope.Has(decision.Customer) || decision.Customer == ""
		state := decision.Get("state")
		doneInVain := state == "done" && decision.Get("action") != "keep"
		if inScope && state != "rejected" && !doneInVain {
			return decision
		}
	}
	return nil
}
