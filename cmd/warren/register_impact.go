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
	return a.printJSON(map[string]any{
		"row": briefRowOf(r.GetRow()), "critical": r.GetCritical(), "missing": r.GetMissing(),
		"operations": mapped(r.GetOperations(), briefRowOf), "total_operations": r.GetTotalOperations(),
		"stops": mapped(r.GetStops(), briefRowOf), "total_stops": r.GetTotalStops(),
		"needs": mapped(r.GetNeeds(), briefRowOf), "total_needs": r.GetTotalNeeds(),
		"unsupported": mapped(r.GetUnsupported(), briefRowOf), "total_unsupported": r.GetTotalUnsupported(),
		"cycles": mapped(r.GetCycles(), func(c *registerv1.DependencyCycle) any {
			return map[string]any{"rows": mapped(c.GetRows(), briefRowOf), "length": c.GetLength()}
		}),
	})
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
