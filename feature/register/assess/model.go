package assess

import (
	"cmp"
	"slices"
	"strings"

	"warren/feature/register/book"
	"warren/feature/register/impact"
)

// forModelField is the key of the field that lists the questions which a machine answers for its
// whole model.
const forModelField = "for_model"

// model groups one customer's laptops, or desktops, of the same manufacturer and model.
type model struct {
	name string
	// machines are the model's components that are neither retired nor lost.
	machines []*book.Row
	// representatives maps a question to the machine whose answer the other machines inherit.
	representatives map[string]*book.Row
}

// modelIndex maps each laptop and desktop to its model. Private machines and machines whose model
// is unknown have no entry.
type modelIndex map[*book.Row]*model

func indexModels(b *book.Book) modelIndex {
	type modelKey struct{ customer, kind, manufacturer, name string }
	byKey := map[modelKey]*model{}
	index := modelIndex{}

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
		m.addMachine(r)
		index[r] = m
	}
	return index
}

func (m *model) addMachine(r *book.Row) {
	if !impact.IsGone(r) {
		m.machines = append(m.machines, r)
	}

	for question := range strings.FieldsSeq(r.Get(forModelField)) {
		if r.Get(question) == "" {
			continue
		}
		// Two people may have answered at the same time. Choosing the lowest ID makes all readers
		// agree on one machine.
		if other := m.representatives[question]; other == nil || r.ID < other.ID {
			m.representatives[question] = r
		}
	}
}

// isInherited reports whether the other machines of a model inherit an answer. They inherit every
// answer except critical=yes. That answer makes a machine's alerts more urgent, so it has to be
// given for each machine.
func isInherited(question, answer string) bool { return question != critical || answer != yes }

// representativeFor returns the machine that answers a question for the model of r, or nil.
func (mi modelIndex) representativeFor(r *book.Row, question string) *book.Row {
	if m := mi[r]; m != nil {
		return m.representatives[question]
	}
	return nil
}

// effectiveAnswer returns the row's own answer, or else the answer that the row inherits from its
// model, or "".
func (mi modelIndex) effectiveAnswer(r *book.Row, question string) string {
	if own := r.Get(question); own != "" {
		return own
	}
	if representative := mi.representativeFor(r, question); representative != nil && isInherited(question, representative.Get(question)) {
		return representative.Get(question)
	}
	return ""
}

// claimQuestions makes r the representative of its model for each answered question that has no
// representative yet, and returns those questions. It changes only the index, and writes no row.
func (mi modelIndex) claimQuestions(r *book.Row, answers map[string]string) (claimed []string) {
	m := mi[r]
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

// forModelValue returns the value to store in the forModelField of r together with these answers.
// The value lists the questions for which r is the representative, except those whose answer is
// being removed.
func (mi modelIndex) forModelValue(r *book.Row, answers map[string]string) string {
	var questions []string
	for _, question := range questionsOf(r) {
		answer, given := answers[question]
		removed := given && answer == ""
		if mi.representativeFor(r, question) == r && !removed {
			questions = append(questions, question)
		}
	}
	return strings.Join(questions, " ")
}

// findInheritors returns the machines that inherit one of the new answers of r. A machine appears
// once for each answer that it inherits.
func (mi modelIndex) findInheritors(r *book.Row, answers map[string]string) (machines []*book.Row) {
	for question, answer := range answers {
		if mi.representativeFor(r, question) != r || !isInherited(question, answer) {
			continue
		}
		for _, machine := range mi[r].machines {
			if machine.Get(question) == "" {
				machines = append(machines, machine)
			}
		}
	}
	return machines
}

// questionCounter counts the open questions and all questions about a set of rows. The machines of
// one model count as one row.
type questionCounter struct {
	models modelIndex
	// openByModel maps each model that countRow has seen to its open questions that have been
	// counted already.
	openByModel map[*model][]string
	open, total uint32
}

func newQuestionCounter(models modelIndex) *questionCounter {
	return &questionCounter{models: models, openByModel: map[*model][]string{}}
}

// countRow counts the questions about a row, and returns the open questions that have to be asked
// about it. A row that is retired or lost has no questions.
func (c *questionCounter) countRow(r *book.Row) (open []string) {
	if impact.IsGone(r) {
		return nil
	}

	m := c.models[r]
	countedBefore, modelSeen := c.openByModel[m]
	questions := questionsOf(r)
	if !modelSeen {
		c.total += uint32(len(questions))
	}

	open = slices.DeleteFunc(questions, func(question string) bool {
		return r.Get(question) != "" || c.models.representativeFor(r, question) != nil || slices.Contains(countedBefore, question)
	})
	c.open += uint32(len(open))
	if m != nil {
		c.openByModel[m] = append(countedBefore, open...)
	}
	return open
}
