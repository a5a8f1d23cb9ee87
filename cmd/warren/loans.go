package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/node/client"
)

type loanJSON struct {
	rowJSON
	// Eligible says whether the rules give the person a laptop: `yes`, `no` or `unknown`. Only a request has
	// it.
	Eligible string `json:"eligible,omitempty"`
	// HasLaptop is `yes`, `no`, `unknown` or `reserved`. Only a request has it.
	HasLaptop     string `json:"has_laptop,omitempty"`
	Overdue       bool   `json:"overdue"`
	InviteExpired bool   `json:"invite_expired"`
}

func loanOf(l *registerv1.Loan) loanJSON {
	return loanJSON{rowOf(l.GetRow()), l.GetEligible(), l.GetHasLaptop(), l.GetOverdue(), l.GetInviteExpired()}
}

// linkedName is the name of the row that a field links to, on one line.
func linkedName(r *registerv1.Row, key string) string {
	return oneLine(r.GetNames()[r.GetFields()[key]])
}

// loanRemarks are what a technician should know before a loan's next step.
func loanRemarks(l *registerv1.Loan) (out []string) {
	add := func(holds bool, remark string) {
		if holds {
			out = append(out, remark)
		}
	}
	add(l.GetEligible() == "no", "against the rules")
	add(l.GetEligible() == "unknown", "no rule decides")
	add(l.GetHasLaptop() == "yes", "has a laptop")
	add(l.GetHasLaptop() == "reserved", "has a laptop reserved")
	add(l.GetOverdue(), "overdue")
	add(l.GetInviteExpired(), "invite expired")
	return out
}

// sayListCut says where an answer holds fewer entries than there are.
func (a *app) sayListCut(listed int, total uint32, what string) {
	if int(total) > listed {
		a.say("These are the first %d of %d %s.", listed, total, what)
	}
}

// customerTable prints a table whose last column is a customer, without that where all have the same.
func (a *app) customerTable(heading []string, rows [][]string) error {
	last := len(heading)
	if slices.ContainsFunc(rows, func(row []string) bool { return row[last] != rows[0][last] }) {
		heading = append(heading, "CUSTOMER")
	}
	return a.table(heading, mapped(rows, func(row []string) []string {
		return mapped(row[:len(heading)], func(cell string) string { return dash(oneLine(cell)) })
	}))
}

func newLoans(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "loans",
		Short: "Lend hardware to remote staff",
		Long: `List the open loans. A loan is requested, approved, shipped, received, returned
and wiped, and each step has a command. Loans are rows of the register, so
warren register shows their dates and history.`,
		Example: "  warren loans\n  warren loans request zofia@example.com\n  warren loans what-if --people 40",
		Args:    noArgs,
	}
	customer := a.registerCustomerFlag(cmd)
	all := cmd.Flags().Bool("all", false, "also those that are wiped, declined or lost")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		r, err := c.Loans.List(ctx, &registerv1.LoansRequest{Customer: validText(*customer), All: *all})
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		a.sayListCut(len(r.GetLoans()), r.GetTotal(), "loans; register list loans has all")
		switch {
		case a.json:
			// JSON of loans: The list has at most 1,000 entries, and standard error says if it was cut.
			return a.printJSON(nonNil(mapped(r.GetLoans(), loanOf)))
		case r.GetTotal() == 0:
			a.say("No loan is open. Begin one with: %s loans request PERSON", a.self())
			return nil
		}
		return a.customerTable([]string{"LOAN", "PERSON", "COMPONENT", "STATE", "SINCE", "DUE", "REMARKS"}, mapped(r.GetLoans(), func(l *registerv1.Loan) []string {
			row := l.GetRow()
			fields := l.GetRow().GetFields()
			state := cmp.Or(fields["state"], "requested")
			return []string{
				row.GetName(), linkedName(row, "person"), linkedName(row, "component"), state, fields[state], fields["due"],
				strings.Join(loanRemarks(l), ", "), row.GetCustomer(),
			}
		}))
	})
	cmd.AddCommand(newLoansStock(a), newLoansRules(a), newLoansWhatIf(a), newLoansLost(a))
	cmd.AddCommand(newLoanSteps(a)...)
	return cmd
}

type loanStockJSON struct {
	// Total counts the components in stock. `laptops` and `unknown_kind` are parts of it, and `reserved`,
	// `to_wipe` and `held` are not.
	Total       uint32 `json:"total"`
	Laptops     uint32 `json:"laptops"`
	UnknownKind uint32 `json:"unknown_kind"`
	Reserved    uint32 `json:"reserved"`
	ToWipe      uint32 `json:"to_wipe"`
	// Held counts the components that have the state `in stock`, but also a holder.
	Held uint32 `json:"held"`
	// Components has at most 1,000 rows, laptops first. Standard error says if the list was cut.
	Components []rowJSON `json:"components"`
}

func newLoansStock(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "stock",
		Short:   "List what can be lent",
		Long:    `List the components whose state is "in stock", and that no loan and no holder has.`,
		Example: "  warren loans stock\n  warren register set components name=lt-042 kind=laptop 'state=in stock'",
		Args:    noArgs,
	}
	customer := a.registerCustomerFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		r, err := c.Loans.Stock(ctx, &registerv1.LoansRequest{Customer: validText(*customer)})
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		a.sayListCut(len(r.GetRows()), r.GetTotal(), "components")
		if a.json {
			// JSON of loans stock.
			return a.printJSON(loanStockJSON{
				Total: r.GetTotal(), Laptops: r.GetLaptops(), UnknownKind: r.GetUnknown(), Reserved: r.GetReserved(), ToWipe: r.GetToWipe(), Held: r.GetHeld(),
				Components: nonNil(mapped(r.GetRows(), rowOf)),
			})
		}
		a.say("In stock: %s, %d of unknown kind and %d of other kinds. Not in stock: %d reserved and %d to wipe.", count(uint64(r.GetLaptops()), "laptop"),
			r.GetUnknown(), r.GetTotal()-r.GetLaptops()-r.GetUnknown(), r.GetReserved(), r.GetToWipe())
		if n := r.GetHeld(); n > 0 {
			a.say("Also not in stock: %s with the state \"in stock\" and a holder. Once one is back: %s register set components NAME holder=", count(uint64(n), "component"), a.self())
		}
		if r.GetTotal() == 0 {
			a.say("Add one with: %s register set components name=NAME kind=laptop 'state=in stock'", a.self())
			return nil
		}
		return a.customerTable([]string{"NAME", "KIND", "TAG", "MODEL", "LOCATION"}, mapped(r.GetRows(), func(c *registerv1.Row) []string {
			f := c.GetFields()
			return []string{c.GetName(), cmp.Or(f["kind"], c.GetFacts().GetKind(), "unknown"), f["tag"], f["model"], f["location"], c.GetCustomer()}
		}))
	})
	return cmd
}

type unequippedJSON struct {
	ID       string `json:"id"`
	Customer string `json:"customer"`
	Name     string `json:"name"`
	// HasLaptop is `no`, `reserved`, or `unknown` for a person who holds a machine of unknown kind.
	HasLaptop string `json:"has_laptop"`
	// Requested means that a loan is requested for the person.
	Requested bool `json:"requested"`
}

func unequippedOf(u *registerv1.Unequipped) unequippedJSON {
	p := u.GetPerson()
	return unequippedJSON{p.GetId(), p.GetCustomer(), p.GetName(), u.GetHasLaptop(), u.GetRequested()}
}

func (a *app) unequippedTable(all []*registerv1.Unequipped) error {
	if len(all) == 0 {
		return nil
	}
	return a.customerTable([]string{"PERSON", "ROLE", "DEPARTMENT", "LOCATION", "LAPTOP"}, mapped(all, func(u *registerv1.Unequipped) []string {
		p := u.GetPerson()
		has := map[string]string{"no": "none", "reserved": "reserved", "unknown": "a machine of unknown kind"}[u.GetHasLaptop()]
		if u.GetRequested() {
			has += ", requested"
		}
		return []string{p.GetName(), p.GetFields()["role"], p.GetFields()["department"], p.GetFields()["location"], has, p.GetCustomer()}
	}))
}

// sayUnmatched warns of the rules that match nobody.
func (a *app) sayUnmatched(rules []*registerv1.Row) {
	for _, rule := range rules {
		a.say("warning: the rule %q matches nobody", oneLine(rule.GetName()))
	}
	if len(rules) > 0 {
		a.say("A rule's name is a role, and one for a whole department needs no name. Compare the spelling with: %s register list people", a.self())
	}
}

type loanRulesJSON struct {
	Rules []rowJSON `json:"rules"`
	// Should counts the people who get a laptop by the rules, and `have` those of them who hold one.
	Should uint32 `json:"should"`
	Have   uint32 `json:"have"`
	// Undecided counts the people on whom no rule decides.
	Undecided uint32 `json:"undecided"`
	// Lacking lists the people who get a laptop by the rules and hold none.
	Lacking []unequippedJSON `json:"lacking"`
	// Unmatched has the rules that match nobody.
	Unmatched []rowJSON `json:"unmatched"`
}

func newLoansRules(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rules",
		Short: "List who gets a laptop, and who still lacks one",
		Long: `List the rules, and the people who get a laptop by them and hold none. A rule is
a row of the register that names a role, a department or both. A customer's rule
goes before that of your own firm, and one for a role before one for a department.`,
		Example: "  warren loans rules\n  warren register set rules name=Sales laptop=yes\n  warren register set rules name=Support laptop=yes min_remote_days=2\n" +
			"  warren register set rules department=Warehouse laptop=no",
		Args: noArgs,
	}
	customer := a.registerCustomerFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		r, err := c.Loans.Rules(ctx, &registerv1.LoansRequest{Customer: validText(*customer)})
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		a.sayListCut(len(r.GetRules()), r.GetTotalRules(), "rules")
		a.sayListCut(len(r.GetLacking()), r.GetShould()-r.GetHave(), "people")
		a.sayUnmatched(r.GetUnmatched())
		switch {
		case a.json:
			// JSON of loans rules: A list has at most 1,000 entries, and standard error says if it was cut.
			return a.printJSON(loanRulesJSON{
				Rules: nonNil(mapped(r.GetRules(), rowOf)), Should: r.GetShould(), Have: r.GetHave(), Undecided: r.GetUndecided(),
				Lacking: nonNil(mapped(r.GetLacking(), unequippedOf)), Unmatched: nonNil(mapped(r.GetUnmatched(), rowOf)),
			})
		case r.GetTotalRules() == 0:
			a.say("There are no rules yet. Add one with: %s register set rules name=ROLE laptop=yes", a.self())
			return nil
		}
		err = a.customerTable([]string{"ROLE OR DEPARTMENT", "LAPTOP", "FROM REMOTE DAYS"}, mapped(r.GetRules(), func(rule *registerv1.Row) []string {
			return []string{rule.GetName(), rule.GetFields()["laptop"], rule.GetFields()["min_remote_days"], rule.GetCustomer()}
		}))
		a.say("\nPeople who get a laptop: %d, of whom %d hold one. People on whom no rule decides: %d.", r.GetShould(), r.GetHave(), r.GetUndecided())
		return cmp.Or(err, a.unequippedTable(r.GetLacking()))
	})
	return cmd
}

// completeRowOf completes an argument or a flag to the names in a table.
func (a *app) completeRowOf(table string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return a.rowNames(cmd.Context(), table, typed), cobra.ShellCompDirectiveNoFileComp
	}
}

// completeLoan completes to the people who have an open loan.
func (a *app) completeLoan(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	return askBriefly(cmd.Context(), a, func(ctx context.Context, c *client.Local) []string {
		r, _ := c.Loans.List(ctx, &registerv1.LoansRequest{})
		return mapped(r.GetLoans(), func(l *registerv1.Loan) string {
			return printable(cmp.Or(linkedName(l.GetRow(), "person"), l.GetRow().GetId()))
		})
	}), cobra.ShellCompDirectiveNoFileComp
}

func newLoanSteps(a *app) []*cobra.Command {
	const named = "\n\nLOAN is the loan's name or ID, its person, or its component."
	request, _ := a.loanStep("request PERSON", "Ask for hardware for a person", `Begin a loan for a person of the register. A request against the rules is
kept too, and marked as such.`, "zofia@example.com --note 'starts in May'", "due", "method", "address")
	request.Args, request.ValidArgsFunction = exactArgs("PERSON"), a.completeRowOf(book.People)

	approve, req := a.loanStep("approve LOAN", "Approve a request, and reserve a component for it",
		"Reserve the named component, or else the first laptop in the customer's stock."+named, "zofia@example.com --component lt-042", "due")
	approve.Flags().StringVar(&req.Component, "component", "", "the component in stock to reserve")
	_ = approve.RegisterFlagCompletionFunc("component", a.completeRowOf(book.Components)) // the flag exists

	ship, req := a.loanStep("ship LOAN", "Send a machine out, and make its invite", `Mark the loan as shipped, and print an invite link for the machine. The link is
shown only now, works once and lasts seven days. When the machine joins with it,
the loan is received. Run this again for a new link.

A laptop gets the tag "laptop", so that being switched off raises no alert.`+named, "zofia@example.com --method courier --tracking 00340434", "due", "method", "tracking", "address")
	f := ship.Flags()
	f.BoolVar(&req.NoApproval, "no-approval", false, "admit the machine without approval")
	f.BoolVar(&req.NoInvite, "no-invite", false, "make no invite, as for a monitor or a member")
	f.StringSliceVar(&req.Tags, "tag", nil, "tag for the machine; repeatable")
	f.StringVar(&req.Site, "site", "", "site the machine belongs to")
	a.completeFlag(ship, "tag", tags)

	decline, _ := a.loanStep("decline LOAN", "Decline a loan that is not shipped yet", "End the loan. A reserved component is in stock again."+named, "zofia@example.com")
	receive, _ := a.loanStep("receive LOAN", "Note that a shipment has arrived", "This is needed only for what does not join with its invite."+named, "lt-042", "due")
	back, _ := a.loanStep("return LOAN", "Note that a machine has come back", "The machine is not in stock again until it is wiped."+named, "lt-042")
	wiped, _ := a.loanStep("wiped LOAN", "Note that a returned machine was wiped", "End the loan, and put its component into stock. This erases nothing."+named, "lt-042")
	return []*cobra.Command{request, approve, decline, ship, receive, back, wiped}
}

// loanStep is the command of a step, with a flag for the note and for each of some other fields.
func (a *app) loanStep(use, short, long, example string, keys ...string) (*cobra.Command, *registerv1.LoanStepRequest) {
	cmd := &cobra.Command{Use: use, Short: short, Long: long, Args: exactArgs("LOAN"), ValidArgsFunction: a.completeLoan}
	cmd.Example = "  warren loans " + cmd.Name() + " " + example
	req := &registerv1.LoanStepRequest{Step: cmd.Name(), Values: map[string]string{}}
	customer := a.registerCustomerFlag(cmd)
	typed := map[string]*string{}
	for _, key := range append(keys, "note") {
		typed[key] = cmd.Flags().String(key, "", map[string]string{
			"due": "the `date` by which it has to come back", "method": "pickup, courier or vendor", "tracking": "the shipment's tracking number",
			"address": "where it is sent", "note": "the loan's note",
		}[key])
	}
	if typed["method"] != nil {
		a.completeFlag(cmd, "method", oneOf("pickup", "courier", "vendor"))
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req.Name = validText(args[0])
		req.Customer = validText(*customer)
		req.Component = validText(req.GetComponent())
		req.Site = validText(req.GetSite())
		for key, text := range typed {
			req.Values[key] = validText(*text)
		}
		r, err := c.Loans.Step(ctx, req)
		if err != nil {
			return err
		}
		return a.printLoanStep(req, r)
	})
	return cmd, req
}

func (a *app) printLoanStep(req *registerv1.LoanStepRequest, r *registerv1.LoanStepResponse) error {
	l := r.GetLoan()
	row := l.GetRow()
	state := l.GetRow().GetFields()["state"]
	what := printable(cmp.Or(linkedName(row, "component"), "hardware") + " for " + cmp.Or(linkedName(row, "person"), "somebody unknown"))
	if !a.json {
		a.say("%s is %s: %s.", printable(oneLine(row.GetName())), state, what)
	}
	if remarks := loanRemarks(l); len(remarks) > 0 {
		a.say("warning: %s", strings.Join(remarks, ", "))
	}
	if id := printable(r.GetInviteLeft()); id != "" {
		a.say("warning: the loan's earlier invite may still let a machine in; an admin ends it with: %s invites revoke %s", a.self(), id)
	}
	if name := r.GetMemberLeft(); name != "" {
		a.say("warning: it is still the member %s. If it was wiped whole: %s revoke %[1]s --reason wiped", name, a.self())
	}
	if name := r.GetUntagged(); name != "" {
		a.say("warning: %s did not get the tag laptop: %s. An admin adds it with: %s device set %[1]s --tag +laptop", name, printable(r.GetUntaggedReason()), a.self())
	}
	if name := r.GetTagged(); name != "" && !a.json {
		a.say("The member %s now has the tag laptop.", name)
	}
	if a.json {
		out := struct {
			loanJSON
			// Link is the invite link that `loans ship` has made, and `expires` is its end.
			Link    string `json:"link,omitempty"`
			Expires string `json:"expires,omitempty"`
			// Tagged names the member that `loans ship` has given the tag `laptop`.
			Tagged string `json:"tagged,omitempty"`
			// Untagged names the member that it could not give that tag.
			Untagged string `json:"untagged,omitempty"`
		}{loanJSON: loanOf(l), Link: r.GetLink(), Tagged: r.GetTagged(), Untagged: r.GetUntagged()}
		if out.Link != "" {
			out.Expires = stamp(millis(r.GetExpires()))
		}
		// JSON of loans request, loans approve, loans decline, loans ship, loans receive, loans return, loans
		// wiped.
		return a.printJSON(out)
	}
	if r.GetLink() == "" {
		return nil
	}
	a.say("This link is shown only now. It works once, until %s:", clock(millis(r.GetExpires())))
	_, err := fmt.Fprintln(a.out, r.GetLink())
	a.sayInstall(r.GetLink())
	if !req.GetNoApproval() {
		a.say("The machine then waits until you let it in with %s approve.", a.self())
	}
	return err
}
