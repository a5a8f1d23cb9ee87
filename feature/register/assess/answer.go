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
	g, err := s.openGraph(ctx, req.GetCustomer())
	if err != nil {
		return nil, err
	}
	components, err := rowsToAnswer(g, req)
	if err != nil {
		return nil, err
	}

	var found evidence
	if req.GetAccept() {
		found = s.gatherEvidence(ctx, g, components)
	}

	response := &registerv1.AnswerResponse{Freshness: g.Book.Freshness}
	change := store.Change{Cause: "edit"}
	// inheritors collects the other machines of the same models that will inherit one of the new
	// answers.
	inheritors := map[*book.Row]bool{}
	for _, r := range components {
		values, err := parseAnswers(g, r, req)
		if err != nil {
			return nil, err
		}
		if req.GetAccept() {
			found.addSuggestions(r, values)
		}

		var claimedForModel []string
		// With --all, the answers come from each machine's own evidence, which says nothing about
		// its model.
		if !req.GetAll() {
			claimedForModel = g.models.claimQuestions(r, values)
		}
		// Leave out an answer that the row has already, unless it is about to apply to the whole
		// model.
		maps.DeleteFunc(values, func(key, text string) bool { return r.Get(key) == text && !slices.Contains(claimedForModel, key) })
		if len(values) == 0 {
			continue
		}

		response.Rows++
		response.Answers += uint32(len(values))
		for _, machine := range g.models.findInheritors(r, values) {
			inheritors[machine] = true
		}
		values[forModelField] = g.models.forModelValue(r, values)
		values["assessed"] = value.DateOf(time.Now()).String()
		change.Edits = append(change.Edits, r.Set(values))
	}

	// The machines that the request is about do not count as inheritors.
	for _, r := range components {
		delete(inheritors, r)
	}
	response.SameModel = uint32(len(inheritors))

	if req.GetDryRun() || len(change.Edits) == 0 {
		return response, nil
	}
	written, err := s.register.Write(ctx, change)
	if err != nil {
		return nil, err
	}
	if written.Rows > 0 {
		response.Change = written.Change.String()
	}
	return response, nil
}

// addSuggestions adds the suggested answer to values for each open question about r that values
// does not contain yet.
func (e evidence) addSuggestions(r *book.Row, values map[string]string) {
	for _, key := range questionsOf(r) {
		if _, typed := values[key]; !typed && e.models.effectiveAnswer(r, key) == "" {
			values[key] = e.describeQuestion(r, key).GetSuggestion()
		}
	}
}

// rowsToAnswer returns the rows that a request is about, each once.
func rowsToAnswer(g graph, req *registerv1.AnswerRequest) (rows []*book.Row, _ error) {
	names := req.GetRows()
	hasAnswers := len(req.GetAnswers()) > 0
	allWithDetails := req.GetAll() && (len(names) > 0 || hasAnswers)
	nothingNamed := !req.GetAll() && len(names) == 0

	switch {
	case !req.GetAccept() && !hasAnswers:
		return nil, fault.New(fault.Invalid, "no answer is given").Try("critical=yes")
	case allWithDetails || nothingNamed:
		return nil, fault.New(fault.Invalid, "it is not clear which components are meant").Try("their names, or warren assess accept --all")
	case len(names) > maxComponents:
		return nil, fault.New(fault.Invalid, "at most %d components can be named at once", maxComponents).Try("warren register import, with a column for each question")
	// The caller may write nothing, so CheckMayWrite returns the error for that.
	case req.GetAll() && g.Book.Rights.Write.None():
		return nil, store.CheckMayWrite(g.Book.Rights, "")
	case req.GetAll():
		for r := range g.Book.RowsIn(g.Scope, book.Components) {
			if !impact.IsGone(r) && g.Book.Rights.Write.Has(r.Customer) {
				rows = append(rows, r)
			}
		}
		return rows, nil
	}

	for _, name := range names {
		r, err := findAssessable(g, name)
		if err != nil {
			return nil, err
		}
		if err := store.CheckMayWrite(g.Book.Rights, r.Customer); err != nil {
			return nil, err
		}
		if !slices.Contains(rows, r) {
			rows = append(rows, r)
		}
	}
	return rows, nil
}

// parseAnswers returns the stored form of the answers that a person has typed about one row. The
// answer "unknown" becomes the empty value, which opens the question again.
func parseAnswers(g graph, r *book.Row, req *registerv1.AnswerRequest) (map[string]string, error) {
	values := map[string]string{}
	questions := questionsOf(r)
	typed := req.GetAnswers()
	for _, key := range slices.Sorted(maps.Keys(typed)) {
		field, _ := g.Book.Table(book.Components).Field(key)
		text := typed[key]
		switch {
		case key == "conflicts_with" && r.Table == book.Components && !impact.IsOperation(r):
			links, err := parseConflictLinks(g.Book, r, field, text)
			if err != nil {
				return nil, err
			}
			values[key] = links
			// A conflict implies that the component is not compatible, unless somebody has answered
			// that question.
			if links != "" && typed[compatible] == "" && r.Get(compatible) == "" {
				values[compatible] = no
			}
		case !slices.Contains(questions, key):
			return nil, fault.New(fault.Invalid, "%.60q is no question about %.100q", key, r.Name()).Try("%s", strings.Join(questions, ", "))
		case book.Fold(text) == "unknown":
			values[key] = ""
		default:
			answer, err := field.Parse(text)
			if err != nil {
				return nil, fault.New(fault.Invalid, "%.60q cannot answer %s: %w", text, key, err).Try("%s=unknown leaves the question open", key).
					Says(fault.BadValue, text)
			}
			values[key] = answer
		}

		// With OnlyOpen, the caller means to answer only open questions, so a different existing
		// answer is a conflict.
		if current := g.models.effectiveAnswer(r, key); req.GetOnlyOpen() && current != "" && current != values[key] {
			return nil, fault.New(fault.Conflict, "%s has been answered with %s for %.100q meanwhile", key, current, r.Name()).Try("warren assess questions %s", r.ID).
				Says(fault.ChangedSinceShown)
		}
	}
	return values, nil
}

// parseConflictLinks returns the stored form of the links to the components that text names. The
// names are separated by commas.
func parseConflictLinks(b *book.Book, r *book.Row, field book.Field, text string) (string, error) {
	var ids []book.ID
	for name := range strings.SplitSeq(text, ",") {
		name = strings.TrimSpace(name)
		if name == "" {
			continue
		}

		other, err := b.FindLink(r.Customer, field, name)
		if err != nil {
			return "", err
		}
		if other == r {
			return "", fault.New(fault.Invalid, "%.100q cannot conflict with itself", r.Name()).Try("another component").Says(fault.LinksToItself, r.Name())
		}
		ids = append(ids, other.ID)
	}
	return book.JoinIDs(ids...), nil
}
