package assess

import (
	"cmp"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// forModel is the field that lists the questions which a machine answers for its whole model.
const forModel = "for_model"

// model is one customer's laptops or desktops of the same manufacturer and model.
type model struct {
	name string
	// machines are those that are neither retired nor lost.
	machines []*book.Row
	// sources has, by question, the machine whose answer holds for those without their own.
	sources map[string]*book.Row
}

// models maps each laptop and desktop to its model. Private machines have none.
type models map[*book.Row]*model

func modelsOf(b *book.Book) models {
	type key struct{ customer, kind, manufacturer, name string }
	byKey := map[key]*model{}
	out := models{}
	for r := range b.Rows(book.Components) {
		kind := r.Kind()
		if kind != "laptop" && kind != "desktop" || r.Facts.GetPrivate() {
			continue
		}
		name := cmp.Or(r.Get("model"), r.Facts.GetModel())
		// SerialKey also drops placeholders such as "unknown", which tell no model.
		k := key{r.Customer, kind, book.Fold(cmp.Or(r.Get("manufacturer"), r.Facts.GetManufacturer())), book.SerialKey(name)}
		if k.name == "" {
			continue
		}
		if byKey[k] == nil {
			byKey[k] = &model{name: name, sources: map[string]*book.Row{}}
		}
		out[r] = byKey[k]
		out[r].add(r)
	}
	return out
}

func (m *model) add(r *book.Row) {
	if !impact.Gone(r) {
		m.machines = append(m.machines, r)
	}
	for question := range strings.FieldsSeq(r.Get(forModel)) {
		// Two people may have answered at once, and every reader has to pick the same machine.
		if other := m.sources[question]; r.Get(question) != "" && (other == nil || r.ID < other.ID) {
			m.sources[question] = r
		}
	}
}

// passesOn tells whether other machines take an answer. Being critical raises a machine's
// alerts, so it has to be said of each.
func passesOn(question, answer string) bool { return question != critical || answer != yes }

// source is the machine that answers a question for the model of r, or nil.
func (ms models) source(r *book.Row, question string) *book.Row {
	if m := ms[r]; m != nil {
		return m.sources[question]
	}
	return nil
}

// answer gives the row's own answer, or else that of its model.
func (ms models) answer(r *book.Row, question string) string {
	if own := r.Get(question); own != "" {
		return own
	}
	if source := ms.source(r, question); source != nil && passesOn(question, source.Get(question)) {
		return source.Get(question)
	}
	return ""
}

// claim makes r answer for its model wherever the model has no answer yet, and returns those questions.
func (ms models) claim(r *book.Row, answers map[string]string) (claimed []string) {
	for _, question := range questionsOf(r) {
		if ms[r] != nil && answers[question] != "" && ms.source(r, question) == nil {
			ms[r].sources[question] = r
			claimed = append(claimed, question)
		}
	}
	return claimed
}

// claims returns the value of the field forModel that r gets together with these answers.
func (ms models) claims(r *book.Row, answers map[string]string) string {
	return strings.Join(slices.DeleteFunc(questionsOf(r), func(question string) bool {
		answer, given := answers[question]
		return ms.source(r, question) != r || given && answer == ""
	}), " ")
}

// followers gives the machines that take one of the new answers of r.
func (ms models) followers(r *book.Row, answers map[string]string) (out []*book.Row) {
	for question, answer := range answers {
		if ms.source(r, question) != r || !passesOn(question, answer) {
			continue
		}
		for _, machine := range ms[r].machines {
			if machine.Get(question) == "" {
				out = append(out, machine)
			}
		}
	}
	return out
}

// tally counts the questions of rows, and those of a model once.
type tally struct {
	models models
	// asked has the open questions that were counted already, for each model that add has seen.
	asked     map[*model][]string
	open, all uint32
}

func newTally(ms models) *tally { return &tally{models: ms, asked: map[*model][]string{}} }

// add counts a row, and gives the questions to ask about it. One that is retired or lost has none.
func (t *tally) add(r *book.Row) (open []string) {
	if impact.Gone(r) {
		return nil
	}
	m := t.models[r]
	asked, met := t.asked[m]
	questions := questionsOf(r)
	if !met {
		t.all += uint32(len(questions))
	}
	open = slices.DeleteFunc(questions, func(question string) bool {
		return r.Get(question) != "" || t.models.source(r, question) != nil || slices.Contains(asked, question)
	})
	t.open += uint32(len(open))
	if m != nil {
		t.asked[m] = append(asked, open...)
	}
	return open
}
