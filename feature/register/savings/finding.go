package savings

import (
	"cmp"
	"slices"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/value"
)

// These limits apply to the lists in a response. A rendered report includes all findings.
const (
	maxFindingsPerGroup = 1000
	maxRowsPerFinding   = 20
)

// group holds the findings of one kind, such as all idle machines.
type group struct {
	// kind identifies the group in the API, and title is its heading. method explains to the
	// report's reader what counts as a finding.
	kind, title, method string
	// action names the remedy, such as "replace". People record their decision about a finding as a
	// row of the register, with this value in the field "action".
	action string
	// savesPercent is the percentage of a finding's recurring costs that is saved by acting on it.
	savesPercent int
	findings     []*finding
	// notJudged counts the machines or rows that might be findings, but lack readings or fields.
	notJudged int
}

func (g *group) addFinding(f *finding) { g.findings = append(g.findings, f) }

func (g *group) countNotJudgedIf(mightBeFinding bool) {
	if mightBeFinding {
		g.notJudged++
	}
}

// finding is one machine, licence, category or command on which money or time could be saved.
type finding struct {
	name, customer string
	rows           []*book.Row
	// evidence holds the sentences that justify the finding. figures holds their numbers, by name.
	evidence string
	figures  map[string]float64
	// command is set for a command that is repeatedly run by hand. It is the command line that
	// would create a recurring job instead.
	command string
	// yearly holds all costs per year, and recurring holds the yearly costs that could be saved.
	// oneOff holds the purchases at their price, not spread over years.
	yearly, recurring, oneOff []costShare
	// unpriced is true if some cost is unknown.
	unpriced bool
	// mixedCurrencies is true if costs in different currencies could not be compared. The saving
	// may then be higher than recurring says.
	mixedCurrencies bool
	// rank orders the findings of a group, the highest first.
	rank float64
}

func (f *finding) addEvidence(sentence string) {
	f.evidence = strings.TrimSpace(f.evidence + " " + sentence)
}

// amountTexts returns a sum as the API shows it, with one text for each currency.
func amountTexts(sum value.Sum) (texts []string) {
	for _, m := range sum {
		texts = append(texts, m.String())
	}
	return texts
}

// buildResponse sorts the findings of each group, adds up their costs, and renders the report if
// the request asks for that. An amount that several groups include counts only in the first of
// them.
func (v *survey) buildResponse(groups []*group, req *registerv1.SavingsRequest) (response *registerv1.SavingsResponse, err error) {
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

		message.Total = amountTexts(totalCost.addShares(costs))
		message.Saving = amountTexts(totalSaving.addShares(savings))
		message.OneOff = amountTexts(totalOneOff.addShares(oneOffs))
		response.Groups = append(response.Groups, message)
	}

	response.Total = amountTexts(totalCost.sum)
	response.Saving = amountTexts(totalSaving.sum)
	response.OneOff = amountTexts(totalOneOff.sum)
	response.SavingIncomplete = slices.ContainsFunc(response.GetGroups(), maySaveMore)
	response.Summary = v.buildSummary(response)

	if req.GetFormat() != "" {
		response.Rendered, err = v.buildDocument(response).Render(req.GetFormat(), v.Language, v.host.Machine.MeshName, v.now)
	}

	// Apply the limit only after rendering, so that the rendered report has all findings.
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
		Cost:             amountTexts(sumOf(f.yearly)),
		Saving:           amountTexts(sumOf(g.savedShares(f))),
		OneOff:           amountTexts(sumOf(f.oneOff)),
		Unpriced:         f.unpriced,
		SavingIncomplete: g.savesPercent > 0 && (f.unpriced || f.mixedCurrencies),
		Decision:         v.Message(v.newestDecision(g, f, rows)),
	}

	for _, r := range rows {
		message.Rows = append(message.Rows, &registerv1.Row{Id: r.ID.String(), Table: r.Table, Customer: r.Customer, Name: r.Name()})
	}
	return message
}

// newestDecision returns the newest row of the table "decisions" that is about one of the finding's
// rows and has the group's action. It returns nil if there is none.
func (v *survey) newestDecision(g *group, f *finding, rows []*book.Row) (newest *book.Row) {
	program, _, _ := strings.Cut(f.name, " ")
	for _, r := range rows {
		for _, link := range v.Backlinks(r) {
			decision := link.Row
			if decision.Table != book.Decisions || link.Key != "about" || decision.Get("action") != g.action {
				continue
			}
			// Many commands run on one machine. A decision about the machine therefore applies to a
			// command only if the decision's name mentions the command's program.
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

// maySaveMore reports whether the real saving of some finding in a group may be higher than the
// stated one.
func maySaveMore(g *registerv1.SavingsGroup) bool {
	return slices.ContainsFunc(g.GetFindings(), (*registerv1.Saving).GetSavingIncomplete)
}
