package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	registerv1 "warren/api/warren/register/v1"
	"warren/node/client"
)

type briefRowJSON struct {
	ID       string `json:"id"`
	Table    string `json:"table"`
	Name     string `json:"name"`
	Customer string `json:"customer"`
	Kind     string `json:"kind,omitempty"`
	Critical bool   `json:"critical,omitempty"`
	Depth    uint32 `json:"depth,omitempty"`
	Field    string `json:"field,omitempty"`
}

func briefRowOf(d *registerv1.Dependency) briefRowJSON {
	return briefRowJSON{d.GetId(), d.GetTable(), d.GetName(), d.GetCustomer(), d.GetKind(), d.GetCritical(), d.GetDepth(), d.GetKey()}
}

// briefName is a row's name as a terminal may show it.
func briefName(d *registerv1.Dependency) string { return printable(oneLine(d.GetName())) }

// showImpact prints what stops if a row fails.
func (a *app) showImpact(ctx context.Context, c *client.Local, args []string, customer string) error {
	if len(args) == 1 {
		args = []string{"", args[0]}
	}
	r, err := c.Impact.Get(ctx, &registerv1.GetImpactRequest{Name: rowName(args, customer)})
	if err != nil {
		return err
	}
	a.sayFreshness(r.GetFreshness())
	if !a.json {
		return writeLines(a.out, impactLines(r))
	}
	// JSON of register show --impact.
	return a.printJSON(impactOf(r))
}

type impactJSON struct {
	Row briefRowJSON `json:"row"`
	// Critical says that the row is critical, or one that stops with it.
	Critical bool `json:"critical"`
	// Missing counts the needs whose rows are gone or hidden.
	Missing uint32 `json:"missing"`
	// Operations are the business operations that stop if the row fails, with the critical ones first.
	Operations []briefRowJSON `json:"operations"`
	// Stops and `needs` are trees in preorder: a row's parent is the nearest one before it with a smaller
	// `depth`, and `field` links the two. No other rows have these two keys.
	Stops []briefRowJSON `json:"stops"`
	Needs []briefRowJSON `json:"needs"`
	// Unsupported is hardware that runs on without its vendor or contract.
	Unsupported []briefRowJSON        `json:"unsupported"`
	Cycles      []dependencyCycleJSON `json:"cycles"`
	// TotalOperations and the other totals count all rows, while each list has at most 1,000.
	TotalOperations  uint32 `json:"total_operations"`
	TotalStops       uint32 `json:"total_stops"`
	TotalNeeds       uint32 `json:"total_needs"`
	TotalUnsupported uint32 `json:"total_unsupported"`
}

type dependencyCycleJSON struct {
	// Rows has up to 20 of the cycle's `length` rows. Each needs the next, and the last of the cycle needs the
	// first.
	Rows   []briefRowJSON `json:"rows"`
	Length uint32         `json:"length"`
}

func impactOf(r *registerv1.GetImpactResponse) impactJSON {
	return impactJSON{
		Row: briefRowOf(r.GetRow()), Critical: r.GetCritical(), Missing: r.GetMissing(),
		Operations: mapped(r.GetOperations(), briefRowOf), TotalOperations: r.GetTotalOperations(),
		Stops: mapped(r.GetStops(), briefRowOf), TotalStops: r.GetTotalStops(),
		Needs: mapped(r.GetNeeds(), briefRowOf), TotalNeeds: r.GetTotalNeeds(),
		Unsupported: mapped(r.GetUnsupported(), briefRowOf), TotalUnsupported: r.GetTotalUnsupported(),
		Cycles: mapped(r.GetCycles(), func(c *registerv1.DependencyCycle) dependencyCycleJSON {
			return dependencyCycleJSON{Rows: mapped(c.GetRows(), briefRowOf), Length: c.GetLength()}
		}),
	}
}

func impactLines(r *registerv1.GetImpactResponse) (lines []string) {
	// deepest keeps a long chain within the terminal.
	const deepest = 20
	section := func(heading string, rows []*registerv1.Dependency, total uint32) {
		if total == 0 {
			return
		}
		if len(lines) > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, heading+":")
		for _, d := range rows {
			about := cmp.Or(d.GetKind(), strings.TrimSuffix(d.GetTable(), "s"))
			if d.GetCustomer() != r.GetRow().GetCustomer() && d.GetCustomer() != "" {
				about += " of " + d.GetCustomer()
			}
			if d.GetCritical() {
				about += ", critical"
			}
			if d.GetDepth() > deepest {
				about += fmt.Sprintf(", at depth %d", d.GetDepth())
			}
			lines = append(lines, fmt.Sprintf("%s%s (%s)", strings.Repeat("  ", int(min(max(d.GetDepth(), 1), deepest))), briefName(d), printable(about)))
		}
		if more := int(total) - len(rows); more > 0 {
			lines = append(lines, fmt.Sprintf("  and %d more", more))
		}
	}
	name := briefName(r.GetRow())
	section("Business operations that stop if "+name+" fails", r.GetOperations(), r.GetTotalOperations())
	if r.GetTotalStops() == 0 && len(lines) == 0 {
		lines = []string{"The register knows of nothing that stops if " + name + " fails."}
	}
	section("All that stops with "+name, r.GetStops(), r.GetTotalStops())
	section("Hardware that runs on, but loses its vendor or contract", r.GetUnsupported(), r.GetTotalUnsupported())
	section("What "+name+" needs", r.GetNeeds(), r.GetTotalNeeds())
	if n := r.GetMissing(); n > 0 {
		lines = append(lines, "", fmt.Sprintf("It also needs what is gone or hidden: %s.", count(uint64(n), "row")))
	}
	for _, c := range r.GetCycles() {
		names := mapped(c.GetRows(), briefName)
		if more := int(c.GetLength()) - len(names); more > 0 {
			names = append(names, fmt.Sprintf("%d more", more))
		}
		lines = append(lines, "", "A cycle, in which each needs the next: "+strings.Join(append(names, names[0]), " -> "))
	}
	return lines
}
