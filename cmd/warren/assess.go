package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/node/client"
	"warren/node/fault"
)

func newAssess(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "assess",
		Short: "Show how ready the business is to work remotely",
		Long: `Show how far the four steps are, and how ready each business operation is. An
operation is a component of the kind "operation". Its readiness is the share of
the components and licences that it needs, directly or not, which can be both
managed and reached remotely. Those with open questions are counted apart.`,
		Example: "  warren assess\n  warren assess questions\n  warren report readiness --out readiness.html",
		Args:    noArgs,
	}
	customer := a.registerCustomerFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		r, err := a.readiness(ctx, c, *customer)
		switch {
		case err != nil:
			return err
		case a.json:
			// JSON of assess.
			return a.printJSON(readinessOf(r))
		}
		return a.printReadiness(r)
	})
	cmd.AddCommand(newAssessQuestions(a), newAssessAnswer(a), newAssessAccept(a), newAssessProbe(a), newAssessDecisions(a))
	return cmd
}

func (a *app) readiness(ctx context.Context, c *client.Local, customer string) (*registerv1.ReadinessResponse, error) {
	r, err := c.Assess.Readiness(ctx, &registerv1.ReadinessRequest{Customer: validText(customer)})
	a.sayFreshness(r.GetFreshness())
	return r, err
}

func newReportReadiness(a *app) *cobra.Command {
	return a.documentCommand(&cobra.Command{
		Use:   "readiness",
		Short: "Report how ready the business is to work remotely",
		Long: `Report for a manager how much of each business operation can be carried out
remotely, what holds it back, what nobody has assessed, and the decisions.`,
		Example: "  warren report readiness --out readiness.html\n  warren report readiness --customer acme --language de --out acme.html",
	}, func(ctx context.Context, c *client.Local, req documentRequest) (*fleetv1.RenderedReport, func(reportJSON) any, error) {
		r, err := c.Assess.Readiness(ctx, &registerv1.ReadinessRequest{Customer: req.customer, Format: req.format, Language: req.language})
		a.sayFreshness(r.GetFreshness())
		return r.GetRendered(), func(head reportJSON) any {
			// JSON of report readiness.
			return struct {
				reportJSON
				readinessJSON
			}{head, readinessOf(r)}
		}, err
	})
}

type readinessJSON struct {
	Steps           []readinessStepJSON `json:"steps"`
	Operations      []operationJSON     `json:"operations"`
	TotalOperations uint32              `json:"total_operations"`
	// Undecided has the components that hold an operation back and have no decision.
	Undecided      []blockerJSON `json:"undecided"`
	TotalUndecided uint32        `json:"total_undecided"`
	// Conflicts has the [rows](#register-list) of up to 100 components that conflict with others, which
	// their field `conflicts_with` names.
	Conflicts      []rowJSON `json:"conflicts"`
	TotalConflicts uint32    `json:"total_conflicts"`
}

type readinessStepJSON struct {
	// Step is `map`, `assess`, `hardware` or `continuity`.
	Step  string `json:"step"`
	Done  uint32 `json:"done"`
	Total uint32 `json:"total"`
}

func readinessOf(r *registerv1.ReadinessResponse) readinessJSON {
	return readinessJSON{
		Steps: mapped(r.GetSteps(), func(s *registerv1.ReadinessStep) readinessStepJSON {
			return readinessStepJSON{s.GetName(), s.GetDone(), s.GetTotal()}
		}),
		Operations: mapped(r.GetOperations(), operationOf), TotalOperations: r.GetTotalOperations(),
		Undecided: mapped(r.GetUndecided(), blockerOf), TotalUndecided: r.GetTotalUndecided(),
		Conflicts: mapped(r.GetConflicts(), rowOf), TotalConflicts: r.GetTotalConflicts(),
	}
}

type operationJSON struct {
	briefRowJSON
	// Percent is null where there is [no score](assessment.md#readiness).
	Percent    *uint32        `json:"percent"`
	Ready      uint32         `json:"ready"`
	NotReady   uint32         `json:"not_ready"`
	Unknown    uint32         `json:"unknown"`
	Missing    uint32         `json:"missing"`
	Blockers   []blockerJSON  `json:"blockers"`
	Unassessed []briefRowJSON `json:"unassessed"`
}

type blockerJSON struct {
	briefRowJSON
	// Reasons has `retired`, `lost`, or the questions `manageable` and `reachable` where the answer is no.
	Reasons  []string `json:"reasons"`
	Proposal string   `json:"proposal"`
	// Decision is the ID of a decision about the component.
	Decision string `json:"decision,omitempty"`
}

func operationOf(o *registerv1.OperationReadiness) operationJSON {
	return operationJSON{
		briefRowOf(o.GetOperation()), o.Percent, o.GetReady(), o.GetNotReady(), o.GetUnknown(), o.GetMissing(),
		mapped(o.GetBlockers(), blockerOf), mapped(o.GetUnassessed(), briefRowOf),
	}
}

func blockerOf(b *registerv1.ReadinessBlocker) blockerJSON {
	return blockerJSON{briefRowOf(b.GetComponent()), b.GetReasons(), b.GetProposal(), b.GetDecision().GetId()}
}

// whyBlocked says in a few words why a component is not ready.
func whyBlocked(b *registerv1.ReadinessBlocker) string {
	return strings.Join(mapped(b.GetReasons(), func(reason string) string {
		if reason == "manageable" || reason == "reachable" {
			return "not " + reason
		}
		return reason
	}), ", ")
}

func (a *app) printReadiness(r *registerv1.ReadinessResponse) error {
	steps := map[string][3]string{ // the title, what is counted, and why nothing is
		"map":        {"1. Map components and vendors", "operations say what they need", "there is no business operation yet"},
		"assess":     {"2. Assess them", "questions are answered", "there is no component yet"},
		"hardware":   {"3. Plan hardware for remote staff", "people who should have a laptop have one", "no rule gives anybody a laptop yet"},
		"continuity": {"4. Plan for bad days", "critical operations have a runbook", "no operation is marked as critical yet"},
	}
	lines := layOut(mapped(r.GetSteps(), func(s *registerv1.ReadinessStep) []string {
		words := steps[s.GetName()]
		if s.GetTotal() == 0 {
			return []string{words[0], words[2]}
		}
		return []string{words[0], fmt.Sprintf("%d of %d %s", s.GetDone(), s.GetTotal(), words[1])}
	}), columns(a.out))
	if r.GetTotalOperations() > 0 {
		heading := []string{"OPERATION", "READINESS", "READY", "NOT READY", "UNKNOWN", "HELD BACK BY"}
		lines = append(append(lines, ""), layOut(append([][]string{heading}, mapped(r.GetOperations(), operationCells)...), columns(a.out))...)
	}
	components, _ := book.TableOf(book.Components)
	for i, row := range r.GetConflicts() {
		if i == 0 {
			lines = append(lines, "")
		}
		lines = append(lines, printable(oneLine(row.GetName()+" conflicts with "+shownField(components, row, "conflicts_with")+".")))
	}
	if err := writeLines(a.out, lines); err != nil {
		return err
	}
	a.sayCut(len(r.GetOperations()), r.GetTotalOperations(), "operations")
	a.sayCut(len(r.GetConflicts()), r.GetTotalConflicts(), "conflicts")
	if r.GetTotalOperations() == 0 {
		a.say("Add a business operation with: %s register set components name=Payroll kind=operation needs=NAME,NAME", a.self())
	}
	if n := r.GetTotalUndecided(); n > 0 {
		a.say("There is no decision about %s holding an operation back. See: %s assess decisions", count(uint64(n), "component"), a.self())
	}
	return nil
}

func operationCells(o *registerv1.OperationReadiness) []string {
	name := briefName(o.GetOperation())
	score := fmt.Sprintf("%d %%", o.GetPercent())
	if o.GetOperation().GetCritical() {
		name += " (critical)"
	}
	switch {
	case o.Percent == nil && o.GetUnknown() == 0:
		score = "needs no component"
	case o.Percent == nil:
		score = "unknown"
	case o.GetUnknown() > 0:
		score = "at least " + score
	}
	held := mapped(o.GetBlockers(), func(b *registerv1.ReadinessBlocker) string {
		return briefName(b.GetComponent()) + " (" + whyBlocked(b) + ")"
	})
	if more := int(o.GetNotReady()) - len(held); more > 0 {
		held = append(held, fmt.Sprintf("%d more", more))
	}
	if open := o.GetUnassessed(); len(open) == 1 {
		held = append(held, briefName(open[0])+" (not assessed)")
	} else if len(open) > 1 {
		held = append(held, fmt.Sprintf("%s and %d more (not assessed)", briefName(open[0]), o.GetUnknown()-o.GetMissing()-1))
	}
	if n := o.GetMissing(); n > 0 {
		held = append(held, count(uint64(n), "row")+" gone or hidden")
	}
	return []string{name, score, fmt.Sprint(o.GetReady()), fmt.Sprint(o.GetNotReady()), fmt.Sprint(o.GetUnknown()), dash(strings.Join(held, ", "))}
}

// sayCut says where a list is not whole.
func (a *app) sayCut(shown int, total uint32, what string) {
	if int(total) > shown {
		a.say("These are the first %d of %d %s.", shown, total, what)
	}
}

func newAssessDecisions(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "decisions",
		Short: "List the decisions by state, and what still needs one",
		Long: `List the decisions by state, and the components that hold an operation back
without one. A decision is a row of the register: "register set decisions" makes
and revises it, and "register history decisions" lists its revisions.`,
		Example: `  warren assess decisions
  warren register set decisions 'name=Move the ERP' about=erp action=replace \
      responsible=anna due=2027-03-01 state=approved`,
		Args: noArgs,
	}
	customer := a.registerCustomerFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		r, err := a.readiness(ctx, c, *customer)
		if err != nil {
			return err
		}
		a.sayCut(len(r.GetDecisions()), r.GetTotalDecisions(), "decisions")
		a.sayCut(len(r.GetUndecided()), r.GetTotalUndecided(), "components without a decision")
		if a.json {
			// JSON of assess decisions: `decisions` has [rows](#register-list) of the register, and
			// `undecided` has the components that hold an operation back and have no decision.
			return a.printJSON(map[string]any{
				"decisions": mapped(r.GetDecisions(), rowOf), "total_decisions": r.GetTotalDecisions(),
				"undecided": mapped(r.GetUndecided(), blockerOf), "total_undecided": r.GetTotalUndecided(),
			})
		}
		decisions, _ := book.TableOf(book.Decisions)
		rows := slices.Concat(mapped(r.GetUndecided(), func(b *registerv1.ReadinessBlocker) []string {
			return []string{"undecided", whyBlocked(b), b.GetProposal() + "?", briefName(b.GetComponent()), "-", "-"}
		}), mapped(r.GetDecisions(), func(d *registerv1.Row) []string {
			f := d.GetFields()
			return mapped([]string{cmp.Or(f["state"], "proposed"), d.GetName(), f["action"], shownField(decisions, d, "about"), cmp.Or(f["responsible"], f["owner"]), f["due"]},
				func(text string) string { return dash(oneLine(text)) })
		}))
		if len(rows) == 0 {
			a.say("There are no decisions yet, and no component is known to need one.")
			return nil
		}
		if err := a.table([]string{"STATE", "WHAT", "ACTION", "ABOUT", "WHO", "DUE"}, rows); err != nil || len(r.GetUndecided()) == 0 {
			return err
		}
		first := r.GetUndecided()[0]
		a.say("To propose the first: %s register set decisions --customer %s name=NAME about=%s 'action=%s' state=proposed",
			a.self(), cmp.Or(first.GetComponent().GetCustomer(), "-"), first.GetComponent().GetId(), first.GetProposal())
		return nil
	})
	return cmd
}

func newAssessProbe(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "probe COMPONENT --from DEVICE",
		Short: "Try whether a user's machine reaches a component",
		Long: `Make DEVICE open one TCP connection to the component's address, and keep the
outcome as evidence for the question "reachable". Choose a machine that is away
from the office. It takes the right to forward through that machine. The exit
code is 0 whenever the machine has tried, whatever the outcome.`,
		Example:           "  warren register set components erp address=https://erp.example.com\n  warren assess probe erp --from lt-042",
		Args:              exactArgs("COMPONENT"),
		ValidArgsFunction: a.completeComponent,
	}
	customer := a.registerCustomerFlag(cmd)
	from := cmd.Flags().String("from", "", "the machine that connects")
	a.completeFlag(cmd, "from", devices)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		if *from == "" {
			return fault.New(fault.Invalid, "no machine is named to connect from").Try("--from DEVICE")
		}
		r, err := c.Assess.Probe(ctx, &registerv1.ProbeComponentRequest{Customer: validText(*customer), Row: validText(args[0]), Device: validText(*from)})
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		q := r.GetReachable()
		if a.json {
			// JSON of assess probe: `outcome` is `connected`, `refused`, `unresolved`, `unreachable` or
			// `timeout`. `date` is a day, such as `2026-04-03`.
			return a.printJSON(map[string]any{
				"id": r.GetComponent().GetId(), "address": r.GetAddress(), "from": q.GetSubject(), "outcome": q.GetEvidence(), "date": q.GetDate(),
				"suggestion": q.GetSuggestion(), "answer": q.GetAnswer(),
			})
		}
		if err := writeLines(a.out, []string{printable(r.GetAddress() + ": " + evidenceWords(q))}); err != nil {
			return err
		}
		if q.GetAnswer() != q.GetSuggestion() {
			a.say("The answer stays %s. To follow the probe: %s assess answer %s reachable=%s", cmp.Or(q.GetAnswer(), "open"), a.self(), r.GetComponent().GetId(), q.GetSuggestion())
		}
		return nil
	})
	return cmd
}
