package assess

import (
	"cmp"
	"context"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// maxComponents is the maximum number of components in one request or response.
const maxComponents = 1000

// The five questions. Each constant is the key of the field that holds the answer.
const (
	critical    = "critical"
	compatible  = "compatible"
	manageable  = "manageable"
	automatable = "automatable"
	reachable   = "reachable"
)

// The answers.
const (
	yes    = "yes"
	partly = "partly"
	no     = "no"
)

// questionsOf returns the questions that apply to a row. An operation has only the question
// "critical", since its readiness follows from the rows that it needs. Rows that are neither
// components nor contracts, such as vendors, people and runbooks, have only the question
// "reachable".
func questionsOf(r *book.Row) []string {
	switch {
	case impact.IsOperation(r):
		return []string{critical}
	case r.Table != book.Components && r.Table != book.Contracts:
		return []string{reachable}
	}
	return []string{critical, compatible, manageable, automatable, reachable}
}

// rowsNeededBy returns the rows that count for the scores of the given operations, in the order of
// the operations. firstNeededBy maps each of those rows to the first operation that needs it.
func rowsNeededBy(g graph, operations []*book.Row) (needed []*book.Row, firstNeededBy map[*book.Row]*book.Row) {
	firstNeededBy = map[*book.Row]*book.Row{}
	visited := map[*book.Row]bool{}
	for _, operation := range operations {
		for queue := []*book.Row{operation}; len(queue) > 0; queue = queue[1:] {
			for key, r := range g.Needs(queue[0]) {
				if !visited[r] {
					visited[r] = true
					queue = append(queue, r)
				}

				if firstNeededBy[r] != nil || !countsForScore(key, r) {
					continue
				}
				if impact.IsOperation(r) && !impact.IsGone(r) { // it is listed among the operations already
					continue
				}
				firstNeededBy[r] = operation
				needed = append(needed, r)
			}
		}
	}
	return needed, firstNeededBy
}

// countsForScore reports whether a row that an operation needs is part of that operation's score.
// key is the key of the field that links to the row. If the row is another operation, the rows that
// it needs normally count in its place. It counts itself only if it is retired or lost, or if its
// needs are not recorded.
func countsForScore(key string, r *book.Row) bool {
	if impact.IsOperation(r) {
		return impact.IsGone(r) || r.Get("needs") == ""
	}
	return r.Table == book.Components || key == "needs" || impact.IsLicence(r)
}

// subjects are the rows to assess. The groups are in the order in which their questions are asked.
type subjects struct {
	// operations are the business operations, the critical ones first.
	operations []*book.Row
	// needed and firstNeededBy are the results of rowsNeededBy for the operations.
	needed        []*book.Row
	firstNeededBy map[*book.Row]*book.Row
	// others are the rows that no operation needs, unsorted.
	others []*book.Row
}

// allSubjects returns the subjects of the whole scope. It leaves out retired and lost components,
// unless an operation needs them.
func allSubjects(g graph) (s subjects) {
	for r := range g.Book.RowsIn(g.Scope, book.Components) {
		if impact.IsGone(r) {
			continue
		}
		if impact.IsOperation(r) {
			s.operations = append(s.operations, r)
		} else {
			s.others = append(s.others, r)
		}
	}

	impact.Sort(s.operations)
	s.needed, s.firstNeededBy = rowsNeededBy(g, s.operations)
	s.others = slices.DeleteFunc(s.others, func(r *book.Row) bool { return s.firstNeededBy[r] != nil })
	return s
}

// subjectsOfRow returns the subjects for a request about one row: the row itself and, if it is an
// operation, the rows that it needs.
func subjectsOfRow(g graph, r *book.Row) subjects {
	if !impact.IsOperation(r) {
		return subjects{others: []*book.Row{r}}
	}
	s := subjects{operations: []*book.Row{r}}
	s.needed, s.firstNeededBy = rowsNeededBy(g, s.operations)
	return s
}

func (s subjects) allRows() []*book.Row { return slices.Concat(s.operations, s.needed, s.others) }

// Questions implements AssessService.
func (s service) Questions(ctx context.Context, req *registerv1.QuestionsRequest) (*registerv1.QuestionsResponse, error) {
	g, err := s.openGraph(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}

	var requested *book.Row
	var toAssess subjects
	if req.GetRow() == "" {
		toAssess = allSubjects(g)
	} else {
		requested, err = findAssessable(g, req.GetRow())
		if err != nil {
			return nil, err
		}
		toAssess = subjectsOfRow(g, requested)
	}
	impact.Sort(toAssess.others)

	counter := newQuestionCounter(g.models)
	var listed []*book.Row

	// The machines of a model share their questions, so each open question is asked about only one
	// of them. openByMachine maps such a machine to the open questions that are asked about it.
	openByMachine := map[*book.Row][]string{}

	for _, r := range toAssess.allRows() {
		if req.GetWritable() && !g.Book.Rights.Write.Has(r.Customer) {
			continue
		}
		open := counter.countRow(r)
		if len(open) > 0 || r == requested {
			listed = append(listed, r)
		}
		if len(open) > 0 && r != requested && g.models[r] != nil {
			openByMachine[r] = open
		}
	}

	response := &registerv1.QuestionsResponse{TotalOpen: counter.open, TotalComponents: uint32(len(listed)), Freshness: g.Book.Freshness}
	limit := min(cmp.Or(req.GetLimit(), maxComponents), maxComponents)
	page := listed[min(req.GetOffset(), response.GetTotalComponents()):]
	page = page[:min(uint32(len(page)), limit)]

	e := s.gatherEvidence(ctx, g, page)
	for _, r := range page {
		assessment := &registerv1.Assessment{Component: impact.Brief(r), Assessed: r.Get("assessed"), Address: r.Get("address")}
		if operation := toAssess.firstNeededBy[r]; operation != nil {
			assessment.NeededBy = operation.Name()
		}
		if m := g.models[r]; m != nil {
			assessment.Model = m.name
			assessment.Machines = uint32(len(m.machines))
		}
		for _, key := range questionsOf(r) {
			question := e.describeQuestion(r, key)
			// Leave out an open question that is asked about another machine of the same model.
			if question.GetAnswer() != "" || openByMachine[r] == nil || slices.Contains(openByMachine[r], key) {
				assessment.Questions = append(assessment.Questions, question)
			}
		}
		response.Components = append(response.Components, assessment)
	}
	return response, nil
}
