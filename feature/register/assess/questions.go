package assess

import (
	"cmp"
	"context"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// maxComponents bounds those of one answer.
const maxComponents = 1000

// The questions, by the keys of their fields.
const (
	critical    = "critical"
	compatible  = "compatible"
	manageable  = "manageable"
	automatable = "automatable"
	reachable   = "reachable"
)

const (
	yes    = "yes"
	partly = "partly"
	no     = "no"
)

// questionsOf gives those that apply to a row. An operation is only critical or not: the rest
// follows from what it needs. A vendor, a person or a runbook can only be reached or not.
func questionsOf(r *book.Row) []string {
	switch {
	case impact.IsOperation(r):
		return []string{critical}
	case r.Table != book.Components && r.Table != book.Contracts:
		return []string{reachable}
	}
	return []string{critical, compatible, manageable, automatable, reachable}
}

// neededBy gives the rows that count for some operations, those of the first operation first.
// first has, for each of them, the first operation that needs it.
func neededBy(g graph, operations []*book.Row) (needed []*book.Row, first map[*book.Row]*book.Row) {
	first = map[*book.Row]*book.Row{}
	visited := map[*book.Row]bool{}
	for _, operation := range operations {
		for queue := []*book.Row{operation}; len(queue) > 0; queue = queue[1:] {
			for key, r := range g.Needs(queue[0]) {
				if !visited[r] {
					visited[r] = true
					queue = append(queue, r)
				}
				// An operation is listed among the operations already, unless it is retired or lost.
				if first[r] == nil && counts(key, r) && (!impact.IsOperation(r) || impact.Gone(r)) {
					first[r] = operation
					needed = append(needed, r)
				}
			}
		}
	}
	return needed, first
}

// counts tells whether a row that an operation needs is part of its score. key is the field that
// links to it. Another operation stands for what it needs, unless that is not recorded.
func counts(key string, r *book.Row) bool {
	if impact.IsOperation(r) {
		return impact.Gone(r) || r.Get("needs") == ""
	}
	return r.Table == book.Components || key == "needs" || impact.IsLicence(r)
}

// subjects are the components to assess, in the order in which their questions matter.
type subjects struct {
	// operations are those that are carried on, the critical ones first.
	operations []*book.Row
	// needed and first are what neededBy gives.
	needed []*book.Row
	first  map[*book.Row]*book.Row
	// rest are in no order. None of them is retired or lost.
	rest []*book.Row
}

func subjectsOf(g graph) (s subjects) {
	for r := range g.Book.In(g.Scope, book.Components) {
		switch {
		case impact.Gone(r):
		case impact.IsOperation(r):
			s.operations = append(s.operations, r)
		default:
			s.rest = append(s.rest, r)
		}
	}
	impact.Sort(s.operations)
	s.needed, s.first = neededBy(g, s.operations)
	s.rest = slices.DeleteFunc(s.rest, func(r *book.Row) bool { return s.first[r] != nil })
	return s
}

func (s subjects) all() []*book.Row { return slices.Concat(s.operations, s.needed, s.rest) }

// Questions implements AssessService.
func (s service) Questions(ctx context.Context, req *registerv1.QuestionsRequest) (*registerv1.QuestionsResponse, error) {
	_, g, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	var named *book.Row
	var of subjects
	if req.GetRow() == "" {
		of = subjectsOf(g)
	} else if named, err = subject(g, req.GetRow()); err != nil {
		return nil, err
	} else if impact.IsOperation(named) {
		of.operations = []*book.Row{named}
		of.needed, of.first = neededBy(g, of.operations)
	} else {
		of.rest = []*book.Row{named}
	}

	impact.Sort(of.rest)
	out := &registerv1.QuestionsResponse{Freshness: g.Book.Freshness}
	count := newTally(g.models)
	var all []*book.Row
	// asks has the open questions of the machines that have a model, which share them.
	asks := map[*book.Row][]string{}
	for _, r := range of.all() {
		if req.GetWritable() && !g.Book.Rights.Write.Has(r.Customer) {
			continue
		}
		open := count.add(r)
		if len(open) > 0 || r == named {
			all = append(all, r)
		}
		if len(open) > 0 && r != named && g.models[r] != nil {
			asks[r] = open
		}
	}
	out.TotalOpen = count.open
	out.TotalComponents = uint32(len(all))
	all = all[min(req.GetOffset(), out.GetTotalComponents()):]
	all = all[:min(uint32(len(all)), cmp.Or(req.GetLimit(), maxComponents), maxComponents)]

	e := s.gather(ctx, g, all)
	for _, r := range all {
		a := &registerv1.Assessment{Component: impact.Brief(r), Assessed: r.Get("assessed"), Address: r.Get("address")}
		if operation := of.first[r]; operation != nil {
			a.NeededBy = operation.Name()
		}
		if m := g.models[r]; m != nil {
			a.Model = m.name
			a.Machines = uint32(len(m.machines))
		}
		for _, key := range questionsOf(r) {
			if q := e.question(r, key); q.GetAnswer() != "" || asks[r] == nil || slices.Contains(asks[r], key) {
				a.Questions = append(a.Questions, q)
			}
		}
		out.Components = append(out.Components, a)
	}
	return out, nil
}
