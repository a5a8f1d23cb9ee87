package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/node/client"
	"warren/node/fault"
)

type whatIfJSON struct {
	// People counts those who work from home. It is the sum of `equipped`, `reserved`, `unknown`,
	// `ineligible`, `lacking` and `unlisted`.
	People uint32 `json:"people"`
	// Matching counts the people of the register who match the flags.
	Matching uint32 `json:"matching"`
	Equipped uint32 `json:"equipped"`
	Reserved uint32 `json:"reserved"`
	// Unknown counts those who hold a machine of unknown kind.
	Unknown uint32 `json:"unknown"`
	// Ineligible counts those who have no laptop, and get none by the rules.
	Ineligible uint32 `json:"ineligible"`
	Lacking    uint32 `json:"lacking"`
	// Undecided counts those of `lacking` on whom no rule decides.
	Undecided uint32 `json:"undecided"`
	// Unlisted counts those who are not in the register.
	Unlisted     uint32 `json:"unlisted"`
	Stock        uint32 `json:"stock"`
	UnknownStock uint32 `json:"unknown_stock"`
	Shortfall    uint32 `json:"shortfall"`
	// Cost is what the `shortfall` costs. It has an amount for each currency, and leaves out the `unpriced`
	// laptops.
	Cost      []*moneyJSON   `json:"cost"`
	Unpriced  uint32         `json:"unpriced"`
	Purchases []purchaseJSON `json:"purchases"`
	// Unmatched has the rules that match nobody.
	Unmatched []rowJSON `json:"unmatched"`
	// Who lists the people who may get a laptop and are not known to hold one. It has at most 1,000 entries,
	// and standard error says if it was cut.
	Who []unequippedJSON `json:"who"`
}

type purchaseJSON struct {
	Customer string `json:"customer"`
	Laptops  uint32 `json:"laptops"`
	// Price is that of one laptop, and null if it is unknown.
	Price *moneyJSON `json:"price"`
	// BasedOn is the number of laptops whose median cost gives the price.
	BasedOn uint32 `json:"based_on"`
}

func whatIfOf(r *registerv1.WhatIfResponse) whatIfJSON {
	return whatIfJSON{
		People: r.GetPeople(), Matching: r.GetMatching(), Equipped: r.GetEquipped(), Reserved: r.GetReserved(), Unknown: r.GetUnknown(),
		Ineligible: r.GetIneligible(), Lacking: r.GetLacking(), Undecided: r.GetUndecided(), Unlisted: r.GetUnlisted(),
		Stock: r.GetStock(), UnknownStock: r.GetUnknownStock(), Shortfall: r.GetShortfall(),
		Cost: nonNil(mapped(r.GetCost(), moneyOf)), Unpriced: r.GetUnpriced(),
		Purchases: nonNil(mapped(r.GetPurchases(), func(p *registerv1.LaptopPurchase) purchaseJSON {
			return purchaseJSON{p.GetCustomer(), p.GetLaptops(), moneyOf(p.GetPrice()), p.GetBasedOn()}
		})),
		Unmatched: nonNil(mapped(r.GetUnmatched(), rowOf)), Who: nonNil(mapped(r.GetWho(), unequippedOf)),
	}
}

// whatIfFlags gives a command the flags that choose who works from home.
func whatIfFlags(cmd *cobra.Command, req *registerv1.WhatIfRequest) {
	f := cmd.Flags()
	f.Uint32Var(&req.People, "people", 0, "how many work from home (default all that match)")
	f.StringVar(&req.Department, "department", "", "only the people of this department")
	f.StringVar(&req.Role, "role", "", "only the people with this role")
	f.StringVar(&req.Location, "location", "", "only the people at this location")
}

// whatIf sends a request that whatIfFlags has filled in.
func (a *app) whatIf(ctx context.Context, c *client.Local, cmd *cobra.Command, req *registerv1.WhatIfRequest) (*registerv1.WhatIfResponse, error) {
	if cmd.Flags().Changed("people") && req.GetPeople() == 0 {
		return nil, badFlag("people", "0", "a number of people").Try("--people 40")
	}
	for _, text := range []*string{&req.Customer, &req.Department, &req.Role, &req.Location} {
		*text = validText(*text)
	}
	r, err := c.Loans.WhatIf(ctx, req)
	if err != nil {
		return nil, err
	}
	a.sayFreshness(r.GetFreshness())
	if r.GetPeople() == 0 {
		return nil, fault.New(fault.NotFound, "nobody in the register matches").Try("--people 40, or warren register list people")
	}
	if req.GetFormat() == "" || a.json {
		a.sayListCut(len(r.GetWho()), r.GetTotalWho(), "people")
	}
	return r, nil
}

func newLoansWhatIf(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "what-if",
		Short: "Say what is missing if people work from home tomorrow",
		Long: `Say who has no laptop of the firm to take home, what is in stock, how many
laptops are missing, and what they cost. People who get none by the rules need
none. Machines of unknown kind are counted apart.

With fewer --people than the register has, those who need a laptop are taken
first. With more, the others are taken to need one.`,
		Example: "  warren loans what-if --people 40\n  warren loans what-if --department Sales --location Hamburg\n  warren report hardware --out plan.html",
		Args:    noArgs,
	}
	req := &registerv1.WhatIfRequest{}
	customer := a.registerCustomerFlag(cmd)
	whatIfFlags(cmd, req)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		req.Customer = *customer
		r, err := a.whatIf(ctx, c, cmd, req)
		if err != nil {
			return err
		}
		a.sayUnmatched(r.GetUnmatched())
		if a.json {
			// JSON of loans what-if.
			return a.printJSON(whatIfOf(r))
		}
		return a.printWhatIf(r)
	})
	return cmd
}

func (a *app) printWhatIf(r *registerv1.WhatIfResponse) error {
	if r.GetMatching() == 0 {
		a.say("Nobody in the register matches. To see its departments, roles and locations: %s register list people", a.self())
	}
	if r.GetPeople() < r.GetMatching() {
		a.say("This is the worst case: of the %d people who match, those without a laptop stay at home first.", r.GetMatching())
	}
	var lines []string
	for _, l := range []struct {
		what   string
		n      uint32
		always bool
	}{
		{"Working from home", r.GetPeople(), true},
		{"  with a laptop", r.GetEquipped(), true},
		{"  with one reserved", r.GetReserved(), false},
		{"  with a machine of unknown kind", r.GetUnknown(), false},
		{"  who get none by the rules", r.GetIneligible(), false},
		{"  without a laptop", r.GetLacking(), true},
		{"  not in the register", r.GetUnlisted(), false},
		{"Laptops in stock", r.GetStock(), true},
		{"Stock of unknown kind", r.GetUnknownStock(), false},
		{"Shortfall", r.GetShortfall(), true},
	} {
		if l.always || l.n > 0 {
			lines = append(lines, fmt.Sprintf("%-33s %5d", l.what, l.n))
		}
	}
	lines = append(lines, costLines(r)...)
	if len(r.GetWho()) > 0 {
		lines = append(lines, "")
	}
	if err := cmp.Or(writeLines(a.out, lines), a.unequippedTable(r.GetWho())); err != nil {
		return err
	}
	if n := r.GetUndecided(); n > 0 {
		a.say("No rule decides on %d of those without a laptop, so they are taken to need one. See: %s loans rules", n, a.self())
	}
	if r.GetUnpriced() > 0 {
		a.say("For a price, enter what a laptop has cost: %s register set components NAME 'cost=EUR 900'", a.self())
	}
	if r.GetUnknown()+r.GetUnknownStock() > 0 {
		a.say("The shortfall leaves machines of unknown kind out. Say what they are: %s register set components NAME kind=KIND", a.self())
	}
	return nil
}

// costLines say what the shortfall costs, and where each price comes from.
func costLines(r *registerv1.WhatIfResponse) (lines []string) {
	if cost := strings.Join(r.GetCost(), " + "); cost != "" {
		lines = append(lines, "", "That costs about "+cost+":")
	} else if r.GetShortfall() > 0 {
		return []string{"", "No price is known."}
	}
	for _, p := range r.GetPurchases() {
		what := count(uint64(p.GetLaptops()), "laptop")
		if len(r.GetPurchases()) > 1 {
			what += " for " + cmp.Or(p.GetCustomer(), "your own firm")
		}
		if p.GetPrice() == "" {
			lines = append(lines, "  not included: "+what+", for which no price is known")
		} else {
			lines = append(lines, fmt.Sprintf("  %s at a price of %s, based on %s", what, p.GetPrice(), count(uint64(p.GetBasedOn()), "recent purchase")))
		}
	}
	return lines
}

func newReportHardware(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hardware",
		Short: "Report the hardware plan for remote staff",
		Long: `Report for a manager what "warren loans what-if" says: who needs a laptop by the
rules, what is in stock, how many are missing, and what they cost.`,
		Example: "  warren report hardware --out plan.html\n  warren report hardware --customer acme --people 40 --out acme.html",
	}
	req := &registerv1.WhatIfRequest{}
	whatIfFlags(cmd, req)
	return a.documentCommand(cmd, func(ctx context.Context, c *client.Local, asked documentRequest) (*fleetv1.RenderedReport, func(reportJSON) any, error) {
		req.Customer = asked.customer
		req.Format = asked.format
		req.Language = asked.language
		r, err := a.whatIf(ctx, c, cmd, req)
		return r.GetRendered(), func(head reportJSON) any {
			// JSON of report hardware.
			return struct {
				reportJSON
				whatIfJSON
			}{head, whatIfOf(r)}
		}, err
	})
}
