package savings

import (
	"cmp"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/value"
)

// The limits of a response. A rendered report has all findings.
const (
	maxFindingsPerGroup = 1000
	maxRowsPerFinding   = 20
)

// group holds the findings of one kind.
type group struct {
	// method says in a sentence or two what makes a finding.
	kind, title, method string
	// action is the value of the field "action" in a decision that deals with such a finding.
	action string
	// savesPercent is how much of a finding's recurring costs ends when it is acted on.
	savesPercent int
	findings     []*finding
	// notJudged counts the machines or rows that might be findings, but lack readings or fields.
	notJudged int
}

func (g *group) add(f *finding) { g.findings = append(g.findings, f) }

func (g *group) countNotJudgedIf(mightBeFinding bool) {
	if mightBeFinding {
		g.notJudged++
	}
}

// finding is one machine, licence, category or command on which money or time could be saved.
type finding struct {
	name, customer string
	rows           []*book.Row
	// evidence is the sentences that justify the finding, and figures has their numbers.
	evidence string
	figures  map[string]float64
	// command is the command line that would make a job of a repeated command.
	command string
	// yearly has all costs a year, and recurring has the yearly costs that could be saved. oneOff has
	// the purchases at their price, not spread over years.
	yearly, recurring, oneOff []costShare
	// unpriced says that some cost is unknown.
	unpriced bool
	// mixedCurrencies says that more than recurring may be saved, because currencies could not be compared.
	mixedCurrencies bool
	// rank orders the findings of a group, the highest first.
	rank float64
}

func (f *finding) addEvidence(sentence string) {
	f.evidence = strings.TrimSpace(f.evidence + " " + sentence)
}

// amounts returns a sum as the API shows it, with one text for each currency.
func amounts(sum value.Sum) (texts []string) {
	for _, m := range sum {
		texts = append(texts, m.String())
	}
	return texts
}

// response sorts the findings and adds up their costs. An amount counts in the first group that has it.
func (v *survey) response(groups []*group, req *registerv1.SavingsRequest) (response *registerv1.SavingsResponse, err error) {
	response = &registerv1.SavingsResponse{Unchecked: v.unchecked, Freshness: v.Freshness}
	totalCost := newTotal()
	totalSaving := newTotal()
	totalOneOff := newTotal()
	for _, g := range groups {
		slices.SortFunc(g.findings, func(a, b *finding) int {
			return cmp.Or(cmp.Compare(b.rank, a.rank), book.CompareText(a.name, b.name), cmp.Compare(a.customer, b.customer))
		})
		message := &registerv1.SavingsGroup{Kind: g.kind, Title: g.title, Method: g.method, Count: uint32(len(g.findings)), NotJudged: uint32(g.notJudged)}
		var costs, savings, oneOffs []costShare
		for _, f := range g.findings {
			costs = append(costs, f.yearly...)
			savings = append(savings, g.savedShares(f)...)
			oneOffs = append(oneOffs, f.oneOff...)
			if f.unpriced {
				response.Unpriced++
			}
			message.Findings = append(message.Findings, v.findingMessage(g, f))
		}
		message.Total = amounts(totalCost.add(costs))
		message.Saving = amounts(totalSaving.add(savings))
		message.OneOff = amounts(totalOneOff.add(oneOffs))
		response.Groups = append(response.Groups, message)
	}
	response.Total = amounts(totalCost.sum)
	response.Saving = amounts(totalSaving.sum)
	response.OneOff = amounts(totalOneOff.sum)
	response.SavingIncomplete = slices.ContainsFunc(response.GetGroups(), maySaveMore)
	response.Summary = v.summary(response)
	if req.GetFormat() != "" {
		response.Rendered, err = v.document(response).Render(req.GetFormat(), v.Language, v.host.Machine.MeshName, v.now)
	}
	limit := min(cmp.Or(req.GetLimit(), maxFindingsPerGroup), maxFindingsPerGroup)
	for _, g := range response.GetGroups() {
		g.Findings = g.GetFindings()[:min(g.GetCount(), limit)]
	}
	return response, err
}

// findingMessage returns a finding as the API shows it.
func (v *survey) findingMessage(g *group, f *finding) *registerv1.Saving {
	rows := f.rows[:min(len(f.rows), maxRowsPerFinding)]
	message := &registerv1.Saving{
		Name: f.name, Customer: f.customer, Evidence: f.evidence, Figures: f.figures, Command: f.command, Action: g.action,
		Cost:             amounts(sumOf(f.yearly)),
		Saving:           amounts(sumOf(g.savedShares(f))),
		OneOff:           amounts(sumOf(f.oneOff)),
		Unpriced:         f.unpriced,
		SavingIncomplete: g.savesPercent > 0 && (f.unpriced || f.mixedCurrencies),
		Decision:         v.Message(v.newestDecision(g, f, rows)),
	}
	for _, r := range rows {
		message.Rows = append(message.Rows, &registerv1.Row{Id: r.ID.String(), Table: r.Table, Customer: r.Customer, Name: r.Name()})
	}
	return message
}

// newestDecision returns the most recently written decision that is about one of a finding's rows and
// has the action of its group, or nil.
func (v *survey) newestDecision(g *group, f *finding, rows []*book.Row) (newest *book.Row) {
	program, _, _ := strings.Cut(f.name, " ")
	for _, r := range rows {
		for _, link := range v.Backlinks(r) {
			decision := link.Row
			if decision.Table != book.Decisions || link.Key != "about" || decision.Get("action") != g.action {
				continue
			}
			// A machine has many commands, so a decision is about a command only if it names the program.
			if g.kind == "job" && !strings.Contains(decision.Name(), program) {
				continue
			}
			if newest == nil || decision.Batch.Time.After(newest.Batch.Time) {
				newest = decision
			}
		}
	}
	return newest
}

// maySaveMore reports whether some finding of a group may save more than it says.
func maySaveMore(g *registerv1.SavingsGroup) bool {
	return slices.ContainsFunc(g.GetFindings(), (*registerv1.Saving).GetSavingIncomplete)
}
