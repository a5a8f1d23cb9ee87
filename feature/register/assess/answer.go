package assess

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/impact"
	"warren/feature/register/store"
	"warren/feature/register/value"
	"warren/node/fault"
)

// Answer implements AssessService.
func (s service) Answer(ctx context.Context, req *registerv1.AnswerRequest) (*registerv1.AnswerResponse, error) {
	register, g, err := s.open(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	components, err := toAnswer(g, req)
	if err != nil {
		return nil, err
	}
	var e evidence
	if req.GetAccept() {
		e = s.gather(ctx, g, components)
	}
	out, change := &registerv1.AnswerResponse{Freshness: g.Book.Freshness}, store.Change{Cause: "edit"}
	followers := map[*book.Row]bool{}
	for _, r := range components {
		values, err := stored(g, r, req)
		if err != nil {
			return nil, err
		}
		for _, key := range questionsOf(r) {
			if _, typed := values[key]; req.GetAccept() && !typed && g.models.answer(r, key) == "" {
				values[key] = e.question(r, key).GetSuggestion()
			}
		}
		var claimed []string
		if !req.GetAll() { // accept --all takes each machine's own evidence, which says nothing of its model
			claimed = g.models.claim(r, values)
		}
		maps.DeleteFunc(values, func(key, text string) bool { return r.Get(key) == text && !slices.Contains(claimed, key) })
		if len(values) == 0 {
			continue
		}
		out.Rows++
		out.Answers += uint32(len(values))
		for _, machine := range g.models.followers(r, values) {
			followers[machine] = true
		}
		values[forModel] = g.models.claims(r, values)
		values["assessed"] = value.DateOf(time.Now()).String()
		change.Edits = append(change.Edits, r.Set(values))
	}
	for _, r := range components {
		delete(followers, r)
	}
	out.SameModel = uint32(len(followers))
	if req.GetDryRun() || len(change.Edits) == 0 {
		return out, nil
	}
	written, err := register.Write(ctx, change)
	if err != nil {
		return nil, err
	}
	if written.Rows > 0 {
		out.Change = written.Change.String()
	}
	return out, nil
}

// toAnswer gives each component of a request once.
func toAnswer(g graph, req *registerv1.AnswerRequest) (out []*book.Row, _ error) {
	switch rows := len(req.GetRows()); {
	case !req.GetAccept() && len(req.GetAnswers()) == 0:
		return nil, fault.New(fault.Invalid, "no answer is given").Try("critical=yes")
	case req.GetAll() && (rows > 0 || len(req.GetAnswers()) > 0), !req.GetAll() && rows == 0:
		return nil, fault.New(fault.Invalid, "it is not clear which components are meant").Try("their names, or warren assess accept --all")
	case rows > maxComponents:
		return nil, fault.New(fault.Invalid, "at most %d components can be named at once", maxComponents).Try("warren register import, with a column for each question")
	case req.GetAll() && g.Book.Rights.Write.None():
		return nil, store.MayWrite(g.Book.Rights, "")
	case req.GetAll():
		return slices.DeleteFunc(slices.Collect(g.Book.In(g.Scope, book.Components)), func(r *book.Row) bool {
			return impact.Gone(r) || !g.Book.Rights.Write.Has(r.Customer)
		}), nil
	}
	for _, word := range req.GetRows() {
		r, err := subject(g, word)
		if err != nil {
			return nil, err
		}
		if err := store.MayWrite(g.Book.Rights, r.Customer); err != nil {
			return nil, err
		}
		if !slices.Contains(out, r) {
			out = append(out, r)
		}
	}
	return out, nil
}

// stored gives the typed answers about one component in their stored form.
func stored(g graph, r *book.Row, req *registerv1.AnswerRequest) (_ map[string]string, err error) {
	values, keys := map[string]string{}, questionsOf(r)
	for _, key := range slices.Sorted(maps.Keys(req.GetAnswers())) {
		f, _ := g.Book.Table(book.Components).Field(key)
		text := req.GetAnswers()[key]
		switch {
		case key == "conflicts_with" && r.Table == book.Components && !impact.IsOperation(r):
			if values[key], err = conflictLinks(g.Book, r, f, text); err != nil {
				return nil, err
			}
			if values[key] != "" && req.GetAnswers()[compatible] == "" && r.Get(compatible) == "" {
				values[compatible] = no
			}
		case !slices.Contains(keys, key):
			return nil, fault.New(fault.Invalid, "%.60q is no question about %.100q", key, r.Name()).Try("%s", strings.Join(keys, ", "))
		case book.Fold(text) == "unknown":
			values[key] = ""
		default:
			if values[key], err = f.Parse(text); err != nil {
				return nil, fault.New(fault.Invalid, "%.60q cannot answer %s: %w", text, key, err).Try("%s=unknown leaves the question open", key)
			}
		}
		if has := g.models.answer(r, key); req.GetOnlyOpen() && has != "" && has != values[key] {
			return nil, fault.New(fault.Conflict, "%s has been answered with %s for %.100q meanwhile", key, has, r.Name()).Try("warren assess questions %s", r.ID)
		}
	}
	return values, nil
}

// conflictLinks finds the components that text names, with commas between them.
func conflictLinks(b *book.Book, r *book.Row, f book.Field, text string) (string, error) {
	var ids []book.ID
	for word := range strings.SplitSeq(text, ",") {
		if word = strings.TrimSpace(word); word == "" {
			continue
		}
		to, err := b.FindLink(r.Customer, f, word)
		if err != nil {
			return "", err
		}
		if to == r {
			return "", fault.New(fault.Invalid, "%.100q cannot conflict with itself", r.Name()).Try("another component")
		}
		ids = append(ids, to.ID)
	}
	return book.JoinIDs(ids...), nil
}
