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

// These limits bound the lists of a response. maxOperations also bounds the time that a response
// takes, since each operation costs one walk through the graph.
const (
	maxOperations = 500
	// maxBlockers bounds the blockers of one operation, and also its unassessed rows.
	maxBlockers  = 10
	maxDecisions = 500
	// maxFindings bounds the blockers without a decision, and also the conflicts.
	maxFindings = 100
)

// Readiness implements AssessService.
func (s service) Readiness(ctx context.Context, req *registerv1.ReadinessRequest) (*registerv1.ReadinessResponse, error) {
	language, err := report.ParseLanguage(req.GetLanguage())
	if err != nil {
		return nil, err
	}
	g, err := s.openGraph(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}

	response := computeReadiness(g)
	if req.GetFormat() != "" {
		document := readinessReport{language, g.Scope, response}.buildDocument()
		response.Rendered, err = document.Render(req.GetFormat(), language, s.register.Host.Machine.MeshName, time.Now())
	}
	return response, err
}

// computeReadiness scores the operations in the scope, and lists the blockers, decisions and
// conflicts.
func computeReadiness(g graph) *registerv1.ReadinessResponse {
	b := g.Book
	toAssess := allSubjects(g)
	operations := toAssess.operations
	response := &registerv1.ReadinessResponse{Steps: stepProgress(g, toAssess), TotalOperations: uint32(len(operations)), Freshness: b.Freshness}

	scores := scorer{graph: g, nodes: make(map[nodeKey]*scoreNode, len(toAssess.needed))}
	for _, operation := range operations[:min(len(operations), maxOperations)] {
		response.Operations = append(response.Operations, scores.scoreOperation(operation))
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
	for r := range b.RowsIn(g.Scope, "") {
		switch {
		case r.Table == book.Vendors:
			response.Vendors++
		case r.Table == book.Decisions:
			decisions = append(decisions, r)
		case r.Table == book.Components && !impact.IsGone(r):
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

// sortDecisions orders decisions by state, in the order of the field's choices, and then by due
// date.
func sortDecisions(b *book.Book, decisions []*book.Row) {
	// noDueDate is later than any date, yet small enough to share one int with the state.
	const noDueDate = math.MaxInt32 >> 8
	states, _ := b.Table(book.Decisions).Field("state")
	impact.SortBy(decisions, func(decision *book.Row) int {
		state := max(slices.Index(states.Choices, decision.Get("state")), 0)
		due := cmp.Or(int(decision.Date("due")), noDueDate)
		return state*(noDueDate+1) + due
	})
}

// firstMessages returns the API messages of the first limit rows, and the total number of rows.
func firstMessages(b *book.Book, rows []*book.Row, limit int) (messages []*registerv1.Row, total uint32) {
	for _, r := range rows[:min(len(rows), limit)] {
		messages = append(messages, b.Message(r))
	}
	return messages, uint32(len(rows))
}

// stepProgress returns the progress of each of the four steps towards remote work.
func stepProgress(g graph, toAssess subjects) []*registerv1.ReadinessStep {
	mapped := &registerv1.ReadinessStep{Name: "map", Total: uint32(len(toAssess.operations))}
	continuity := &registerv1.ReadinessStep{Name: "continuity"}
	for _, operation := range toAssess.operations {
		if needsAnything(g, operation) {
			mapped.Done++
		}
		if impact.IsCritical(operation) {
			continuity.Total++
			if hasRunbook(g, operation) {
				continuity.Done++
			}
		}
	}

	questions := newQuestionCounter(g.models)
	for _, r := range toAssess.allRows() {
		questions.countRow(r)
	}
	assessed := &registerv1.ReadinessStep{Name: "assess", Done: questions.total - questions.open, Total: questions.total}

	laptops := loans.CoverageOf(g.Book, g.Scope)
	hardware := &registerv1.ReadinessStep{Name: "hardware", Done: uint32(laptops.Equipped), Total: uint32(laptops.Eligible)}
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

// isReady reports whether all of a row's readiness questions are answered with yes. A row without
// such questions is not ready.
func isReady(g graph, r *book.Row) bool {
	questions := readinessQuestions(r)
	for _, key := range questions {
		if g.models.effectiveAnswer(r, key) != yes {
			return false
		}
	}
	return len(questions) > 0
}

// notReadyReasons returns the reasons why a row is not ready for remote work: "retired", "lost", or
// the questions that are answered with no. The result is empty for a row that is ready, and for a
// row whose readiness is unknown.
func notReadyReasons(g graph, r *book.Row) (reasons []string) {
	if impact.IsGone(r) {
		return []string{r.Get("state")}
	}
	for _, key := range readinessQuestions(r) {
		if g.models.effectiveAnswer(r, key) == no {
			reasons = append(reasons, key)
		}
	}
	return reasons
}

// describeBlocker returns the reasons why a row is not ready, a proposed action, and any decision
// about the row. The row must have at least one reason in notReadyReasons.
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

// decisionAbout returns the decision that addresses a component which is not ready, or nil.
// Rejected decisions do not count. Nor does a decision that is done, since it has evidently not
// helped, unless its action was to keep the component.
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
