package assess

import (
	"cmp"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// forModelField lists the questions that a machine answers for its whole model.
const forModelField = "for_model"

// model groups one customer's laptops, or desktops, of the same manufacturer and model.
type model struct {
	name string
	// machines are the model's components that are neither retired nor lost.
	machines []*book.Row
	// representatives maps a question to the machine whose answer the other machines inherit.
	representatives map[string]*book.Row
}

// models maps each laptop and desktop to its model. Private machines and machines whose model is
// unknown have no entry.
type models map[*book.Row]*model

func indexModels(b *book.Book) models {
	type modelKey struct{ customer, kind, manufacturer, name string }
	byKey := map[modelKey]*model{}
	index := models{}
	for r := range b.Rows(book.Components) {
		kind := r.Kind()
		isPC := kind == "laptop" || kind == "desktop"
		if !isPC || r.Facts.GetPrivate() {
			continue
		}
		name := cmp.Or(r.Get("model"), r.Facts.GetModel())
		manufacturer := cmp.Or(r.Get("manufacturer"), r.Facts.GetManufacturer())
		// SerialKey also drops placeholders such as "unknown", which name no model.
		key := modelKey{r.Customer, kind, book.Fold(manufacturer), book.SerialKey(name)}
		if key.name == "" {
			continue
		}
		m := byKey[key]
		if m == nil {
			m = &model{name: name, representatives: map[string]*book.Row{}}
			byKey[key] = m
		}
		m.add(r)
		index[r] = m
	}
	return index
}

func (m *model) add(r *book.Row) {
	if !impact.Gone(r) {
		m.machines = append(m.machines, r)
	}
	for question := range strings.FieldsSeq(r.Get(forModelField)) {
		if r.Get(question) == "" {
			continue
		}
		// Two people may have answered at once. Every reader picks the machine with the lowest ID.
		if other := m.representatives[question]; other == nil || r.ID < other.ID {
			m.representatives[question] = r
		}
	}
}

// isInherited reports whether the other machines of a model inherit an answer. Being critical raises a
// machine's alerts, so it has to be said of each machine.
func isInherited(question, answer string) bool { return question != critical || answer != yes }

// representative returns the machine that answers a question for the model of r, or nil.
func (ms models) representative(r *book.Row, question string) *book.Row {
	if m := ms[r]; m != nil {
		return m.representatives[question]
	}
	return nil
}

// answer returns the row's own answer, or else the answer that it inherits from its model, or "".
func (ms models) answer(r *book.Row, question string) string {
	if own := r.Get(question); own != "" {
		return own
	}
	if from := ms.representative(r, question); from != nil && isInherited(question, from.Get(question)) {
		return from.Get(question)
	}
	return ""
}

// claim makes r the representative of its model for each answered question that has none yet, and
// returns those questions. It changes only the index.
func (ms models) claim(r *book.Row, answers map[string]string) (claimed []string) {
	m := ms[r]
	if m == nil {
		return nil
	}
	for _, question := range questionsOf(r) {
		if answers[question] != "" && m.representatives[question] == nil {
			m.representatives[question] = r
			claimed = append(claimed, question)
		}
	}
	return claimed
}

// forModelValue returns the value of forModelField that r gets together with these answers: the
// questions for which r is the representative, without those whose answer is being removed.
func (ms models) forModelValue(r *book.Row, answers map[string]string) string {
	var questions []string
	for _, question := range questionsOf(r) {
		answer, given := answers[question]
		removed := given && answer == ""
		if ms.representative(r, question) == r && !removed {
			questions = append(questions, question)
		}
	}
	return strings.Join(questions, " ")
}

// inheritors returns the machines that inherit one of the new answers of r, once for each such answer.
func (ms models) inheritors(r *book.Row, answers map[string]string) (machines []*book.Row) {
	for question, answer := range answers {
		if ms.representative(r, question) != r || !isInherited(question, answer) {
			continue
		}
		for _, machine := range ms[r].machines {
			if machine.Get(question) == "" {
				machines = append(machines, machine)
			}
		}
	}
	return machines
}

// questionCount counts the questions about rows. The machines of one model count as one row.
type questionCount struct {
	models models
	// openByModel has the open questions that were counted already, for each model that add has seen.
	openByModel map[*model][]string
	open, total uint32
}

func newQuestionCount(ms models) *questionCount {
	return &questionCount{models: ms, openByModel: map[*model][]string{}}
}

// add counts a row, and returns the open questions that have to be asked about it. A row that is
// retired or lost has no questions.
func (c *questionCount) add(r *book.Row) (open []string) {
	if impact.Gone(r) {
		return nil
	}
	m := c.models[r]
	countedBefore, modelSeen := c.openByModel[m]
	questions := questionsOf(r)
	if !modelSeen {
		c.total += uint32(len(questions))
	}
	open = slices.DeleteFunc(questions, func(question string) bool {
		return r.Get(question) != "" || c.models.representative(r, question) != nil || slices.Contains(countedBefore, question)
	})
	c.open += uint32(len(open))
	if m != nil {
		c.openByModel[m] = append(countedBefore, open...)
	}
	return open
}
