package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/node/client"
	"warren/node/fault"
)

type dueJSON struct {
	// Kind is `notice`, `renewal`, `end`, `licence`, `warranty`, `loan` or `decision`. It is absent with
	// `--contracts`.
	Kind string `json:"kind,omitempty"`
	// Date is a day, such as `2027-01-26`, or null where it is unknown.
	Date *string `json:"date"`
	// Days counts from today, and is negative for what is overdue. It is null where `date` is.
	Days *int32 `json:"days"`
	// Missing names the fields without which the date is unknown.
	Missing  []string `json:"missing"`
	Table    string   `json:"table"`
	ID       string   `json:"id"`
	Customer string   `json:"customer"`
	Name     string   `json:"name"`
	Party    string   `json:"party"`
	// Term is there only for a contract.
	Term *termJSON `json:"term,omitempty"`
}

type termJSON struct {
	Ends       string `json:"ends,omitempty"`
	Renews     bool   `json:"renews"`
	NoticeBy   string `json:"notice_by,omitempty"`
	NoticeEnds string `json:"notice_ends,omitempty"`
	// Missed is this term's deadline for notice, once that has passed.
	Missed      string     `json:"missed,omitempty"`
	Cancelled   bool       `json:"cancelled"`
	Ended       bool       `json:"ended"`
	Missing     []string   `json:"missing"`
	YearlyCost  *moneyJSON `json:"yearly_cost"`
	CostUnknown bool       `json:"cost_unknown"`
	// RenewalUnknown means that no field says whether the contract renews. `renews` is false then.
	RenewalUnknown bool `json:"renewal_unknown,omitempty"`
}

func dueOf(it *registerv1.DueItem) dueJSON {
	out := dueJSON{it.GetKind(), nil, nil, nonNil(it.GetMissing()), it.GetTable(), it.GetRow(), it.GetCustomer(), it.GetName(), it.GetParty(), termOf(it)}
	if it.GetDate() != "" {
		out.Date = new(it.GetDate())
		out.Days = new(it.GetDays())
	}
	return out
}

// termOf is nil for anything but a contract.
func termOf(it *registerv1.DueItem) *termJSON {
	t := it.GetTerm()
	if t == nil {
		return nil
	}
	return &termJSON{
		t.GetEnds(), t.GetRenews(), t.GetNotice(), t.GetNoticeEnds(), t.GetMissed(), t.GetCancelled(), t.GetEnded(), nonNil(t.GetMissing()),
		moneyOf(t.GetYearly()), t.GetCostUnknown(), t.GetRenewalUnknown(),
	}
}

func newDue(a *app) *cobra.Command {
	const day = 24 * time.Hour
	cmd := &cobra.Command{
		Use:   "due",
		Short: "List notice deadlines, warranties and other dates",
		Long: `List what is overdue or due soon: notice deadlines, with automatic renewal
worked out, the ends of contracts, licences and warranties, loans and decisions.
A deadline that cannot be worked out is listed as unknown, with what it lacks.`,
		Example: `  warren due
  warren due --within 90d --customer acme
  warren due --contracts
  warren due --calendar due.ics`,
		Args: noArgs,
	}
	within := span(due.SoonDays * day)
	f := cmd.Flags()
	customer := a.registerCustomerFlag(cmd)
	f.Var(&within, "within", "how far to look ahead; 730d with --calendar")
	on := f.String("on", "", "the day that counts as today, such as 2027-01-15")
	file := f.String("calendar", "", `write an iCalendar file, replacing it; "-" is standard output`)
	contracts := f.Bool("contracts", false, "list all contracts with their terms and costs")
	a.completeFlag(cmd, "within", oneOf("7d", "30d", "90d", "365d"))
	a.completeFlag(cmd, "on", oneOf())
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		ask := c.Due.List
		show := a.printDue
		switch calendar := f.Changed("calendar"); {
		case within < 0:
			return fault.New(fault.Invalid, "--within must not be negative").Try("--within 30d")
		case *contracts && (calendar || f.Changed("within")):
			return fault.New(fault.Invalid, "--contracts lists all contracts, so it takes neither --calendar nor --within")
		case *contracts:
			ask = c.Due.Contracts
			show = a.printContracts
		case calendar && *file == "":
			return fault.New(fault.Invalid, "--calendar needs a file").Try("--calendar due.ics")
		case calendar:
			ask, show = c.Due.Calendar, func(r *registerv1.DueResponse) error { return a.saveCalendar(r, *file) }
			if !f.Changed("within") {
				within = span(730 * day)
			}
		}
		r, err := ask(ctx, &registerv1.DueRequest{Customer: validText(*customer), On: validText(*on), WithinDays: uint32(time.Duration(within) / day)})
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		if r.GetOmitted() > 0 {
			a.say("There are too many, and %d or more are left out. Narrow them with --customer or --within.", r.GetOmitted())
		}
		return show(r)
	})
	return cmd
}

func (a *app) printDue(r *registerv1.DueResponse) error {
	switch {
	case a.json:
		// JSON of due: [What is due](due.md) has the rules.
		return a.printJSON(nonNil(mapped(r.GetItems(), dueOf)))
	case len(r.GetItems()) == 0:
		a.say("The register has no date in that time. To look further ahead: %s due --within 365d", a.self())
	default:
		if err := a.dueTable(r, []string{"DATE", "WHEN", "WHAT"}, func(it *registerv1.DueItem) []string {
			return []string{cmp.Or(it.GetDate(), "unknown"), dash(onlyIf(it.GetDate() != "", daysWords(it.GetDays()))), dueWords(it)}
		}); err != nil {
			return err
		}
	}
	a.sayCosts(r)
	return nil
}

// dueTable has a line for each item, which begins with what they all have.
func (a *app) dueTable(r *registerv1.DueResponse, heading []string, cells func(*registerv1.DueItem) []string) error {
	items := r.GetItems()
	several := slices.ContainsFunc(items, func(it *registerv1.DueItem) bool { return it.GetCustomer() != items[0].GetCustomer() })
	if several {
		heading = append([]string{"CUSTOMER"}, heading...)
	}
	return a.table(append([]string{"NAME"}, heading...), mapped(items, func(it *registerv1.DueItem) []string {
		line := []string{it.GetName()}
		if several {
			line = append(line, dash(it.GetCustomer()))
		}
		return append(line, cells(it)...)
	}))
}

func daysWords(days int32) string {
	switch {
	case days == 0:
		return "today"
	case days < 0:
		return count(uint64(-days), "day") + " ago"
	}
	return "in " + count(uint64(days), "day")
}

func dueWords(it *registerv1.DueItem) string {
	t := it.GetTerm()
	ends := "ends"
	if it.GetDays() < 0 {
		ends = "ended"
	}
	var what string
	switch due.Kind(it.GetKind()) {
	case due.Notice:
		what = "last day for notice" + onlyIf(t.GetNoticeEnds() != "", ", to end on "+t.GetNoticeEnds())
	case due.Renewal:
		what = "renews after this day" + onlyIf(t.GetMissed() != "", "; notice was missed on "+t.GetMissed())
	case due.End:
		what = "contract " + ends + onlyIf(t.GetCancelled(), ", cancelled")
	case due.Loan:
		what = "loan is due back" + onlyIf(it.GetParty() != "", " from "+it.GetParty())
	case due.Decision:
		what = "decision is due" + onlyIf(it.GetParty() != "", " from "+it.GetParty())
	default:
		what = it.GetKind() + " " + ends
	}
	return what + onlyIf(len(it.GetMissing()) > 0, ": it needs "+strings.Join(it.GetMissing(), " and "))
}

func (a *app) sayCosts(r *registerv1.DueResponse) {
	if len(r.GetYearly()) > 0 {
		a.say("Running contracts cost %s a year.", strings.Join(r.GetYearly(), ", "))
	}
	if n := r.GetUnknownCosts(); n > 0 {
		a.say("The cost a year is unknown for %s; it needs the fields cost and billed.", count(uint64(n), "running contract"))
	}
}

func (a *app) printContracts(r *registerv1.DueResponse) error {
	switch {
	case a.json:
		// JSON of due --contracts: Here `date` is the next deadline for notice, or else the end of the term.
		return a.printJSON(struct {
			Contracts    []dueJSON    `json:"contracts"`
			YearlyCosts  []*moneyJSON `json:"yearly_costs"`
			UnknownCosts uint32       `json:"unknown_costs"`
		}{nonNil(mapped(r.GetItems(), dueOf)), nonNil(mapped(r.GetYearly(), moneyOf)), r.GetUnknownCosts()})
	case len(r.GetItems()) == 0:
		a.say("There are no contracts yet. Bring a spreadsheet: %s register import contracts FILE", a.self())
		return nil
	}
	defer a.sayCosts(r)
	return a.dueTable(r, []string{"TERM ENDS", "GIVE NOTICE BY", "COST A YEAR"}, func(it *registerv1.DueItem) []string { return contractTermWords(it.GetTerm()) })
}

// contractTermWords are the term's end, the notice deadline and the cost a year.
func contractTermWords(t *registerv1.ContractTerm) []string {
	unknown := onlyIf(len(t.GetMissing()) > 0, "unknown: it needs "+strings.Join(t.GetMissing(), " and "))
	notice := cmp.Or(t.GetNotice(), unknown)
	switch {
	case t.GetCancelled():
		notice = "cancelled"
	case t.GetRenewalUnknown():
		notice = "no renewal is recorded"
	case !t.GetRenews():
		notice = "does not renew"
	case t.GetMissed() != "":
		notice = fmt.Sprintf("missed on %s; next %s%s", t.GetMissed(), notice, onlyIf(t.GetNotice() != "", ", to end on "+t.GetNoticeEnds()))
	}
	return []string{
		onlyIf(t.GetEnded(), "ended ") + cmp.Or(t.GetEnds(), unknown, "has no end"), notice,
		cmp.Or(t.GetYearly(), onlyIf(t.GetCostUnknown(), "unknown"), "paid once"),
	}
}

// contractTerm is what "register show" adds to a contract, for JSON and as lines. Other rows get nothing.
func contractTerm(ctx context.Context, c *client.Local, row *registerv1.Row) (_ *termJSON, lines [][]string, _ error) {
	if row.GetTable() != book.Contracts {
		return nil, nil, nil
	}
	r, err := c.Due.Contracts(ctx, &registerv1.DueRequest{Row: row.GetId()})
	if err != nil {
		return nil, nil, err
	}
	it := r.GetItems()[0]
	words := contractTermWords(it.GetTerm())
	return termOf(it), [][]string{{"term ends", words[0]}, {"give notice by", words[1]}, {"cost a year", words[2]}}, nil
}

func (a *app) saveCalendar(r *registerv1.DueResponse, file string) (err error) {
	out := struct {
		File string `json:"file"`
		// Content has the calendar if the file is `-`.
		Content string `json:"content"`
		Events  uint32 `json:"events"`
		// Unknown counts the unknown dates, which the calendar lacks.
		Unknown uint32 `json:"unknown"`
	}{Events: r.GetDated() - r.GetOmitted(), Unknown: r.GetUnknown()}
	switch {
	case file != "-":
		out.File, err = file, saveReport(file, r.GetCalendar())
	case a.json:
		out.Content = string(r.GetCalendar())
	default:
		_, err = a.out.Write(r.GetCalendar())
	}
	switch {
	case err != nil:
		return err
	case a.json:
		// JSON of due --calendar.
		return a.printJSON(out)
	case file != "-":
		a.say("Saved %s as %s.", count(uint64(out.Events), "event"), file)
	}
	if out.Unknown > 0 {
		a.say("It lacks %s. To see which: %s due", count(uint64(out.Unknown), "unknown date"), a.self())
	}
	return nil
}
