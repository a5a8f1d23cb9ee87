package main

import (
	"context"

	"github.com/spf13/cobra"

	continuityv1 "warren/api/warren/continuity/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
)

type continuityJSON struct {
	Summary string `json:"summary"`
	File    string `json:"file"`
	// Content is the plan as text, HTML or CSV, unless it went into `file`.
	Content  string            `json:"content"`
	Gaps     []gapJSON         `json:"gaps"`
	Sections []planSectionJSON `json:"sections"`
	// Parts has the keys `register`, `secrets`, `customers`, `backups` and `updates`.
	Parts map[string]planPartJSON `json:"parts"`
}

type gapJSON struct {
	// Kind is one of [the kinds of gaps](continuity.md#gaps).
	Kind     string `json:"kind"`
	Customer string `json:"customer"`
	Subject  string `json:"subject"`
	Text     string `json:"text"`
	Remedy   string `json:"remedy"`
}

type planSectionJSON struct {
	// Kind is `controllers`, `drill`, `access`, `contacts`, `providers`, `recovery`, `backups`, `secrets`,
	// `updates` or `runbook`.
	Kind     string `json:"kind"`
	Customer string `json:"customer"`
	Title    string `json:"title"`
	// Rows have a text in the plan's language for each column, under keys such as `step` and `component` in
	// the section `recovery`.
	Rows []map[string]string `json:"rows"`
}

type planPartJSON struct {
	AsOf string `json:"as_of"`
	// Stale says why the part may be old, and is empty where a controller has just confirmed it.
	Stale string `json:"stale"`
}

func continuityOf(plan *continuityv1.ContinuityPlan, report reportJSON) continuityJSON {
	out := continuityJSON{Summary: report.Summary, File: report.File, Content: report.Content, Sections: []planSectionJSON{}, Parts: map[string]planPartJSON{}}
	out.Gaps = nonNil(mapped(plan.GetGaps(), func(g *continuityv1.Gap) gapJSON {
		return gapJSON{g.GetKind(), g.GetCustomer(), g.GetSubject(), g.GetText(), g.GetRemedy()}
	}))
	for _, s := range plan.GetSections() {
		out.Sections = append(out.Sections, planSectionJSON{s.GetKind(), s.GetCustomer(), s.GetTitle(), mapped(s.GetLines(), func(line *continuityv1.Section_Line) map[string]string {
			row := map[string]string{}
			for i, key := range s.GetKeys() {
				row[key] = line.GetCells()[i]
			}
			return row
		})})
	}
	for name, part := range plan.GetParts() {
		out.Parts[name] = planPartJSON{stamp(millis(part.GetConfirmed())), part.GetStale()}
	}
	return out
}

func newContinuity(a *app) *cobra.Command {
	cmd := a.continuityCommand("text", &cobra.Command{
		Use:   "continuity",
		Short: "Show the continuity plan and its gaps",
		Long: `Show the continuity plan of each customer and site: who holds keys, whom to call,
the order of recovery, where the backups are, break-glass secrets by name, and
the deadlines of essential updates. It begins with its own gaps.

The plan is put together from the register. It opens without a network, from
this machine's copy, and then says how old that is.`,
		Example: "  warren continuity\n  warren continuity --customer acme --site Paris",
	})
	cmd.AddCommand(a.continuityCommand("html", &cobra.Command{
		Use:   "print",
		Short: "Write the continuity plan as a page to print",
		Long: `Write the continuity plan as one HTML file that any browser opens and prints. It
holds no password. As CSV it has only the gaps.`,
		Example: "  warren continuity print --out plan.html\n  warren continuity print --customer acme --language de --out acme.html",
	}), newContinuityDrill(a))
	return cmd
}

// continuityCommand completes a command that writes the plan, to standard output in that format
// unless another is asked for.
func (a *app) continuityCommand(format string, cmd *cobra.Command) *cobra.Command {
	site := cmd.Flags().String("site", "", "only this site, and what it needs")
	a.documentCommand(cmd, func(ctx context.Context, c *client.Local, req documentRequest) (*fleetv1.RenderedReport, func(reportJSON) any, error) {
		plan, err := c.Continuity.Get(ctx, &continuityv1.ContinuityRequest{Customer: req.customer, Site: validText(*site), Format: req.format, Language: req.language})
		return plan.GetReport(), func(report reportJSON) any {
			// JSON of continuity, continuity print.
			return continuityOf(plan, report)
		}, err
	})
	cmd.Args, cmd.Flag("format").Usage = noArgs, "text, html or csv (default: "+format+"; with --out, csv if it ends in .csv, else html)"
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if out := cmd.Flag("out").Value.String(); !cmd.Flag("format").Changed && (out == "" || out == "-") {
			return cmd.Flags().Set("format", format)
		}
		return nil
	}
	return cmd
}
