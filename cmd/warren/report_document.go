package main

import (
	"context"
	"math"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

// documentRequest is what the flags of a report from the register ask for.
type documentRequest struct {
	customer, format, language string
}

// documentCommand completes the command of a report from the register with the flags and the
// output that those share. ask gives the rendered report, and a function that makes the JSON.
func (a *app) documentCommand(cmd *cobra.Command, ask func(context.Context, *client.Local, documentRequest) (*fleetv1.RenderedReport, func(reportJSON) any, error)) *cobra.Command {
	var req documentRequest
	customer := a.registerCustomerFlag(cmd)
	f := cmd.Flags()
	f.StringVar(&req.format, "format", "", "text, html or csv (default: text; with --out, csv if it ends in .csv, else html)")
	f.StringVar(&req.language, "language", "", "en or de (default: en)")
	file := f.String("out", "", "file to write, replacing it (default: standard output)")
	a.completeFlag(cmd, "format", oneOf("text", "html", "csv"))
	a.completeFlag(cmd, "language", oneOf("en", "de"))
	cmd.Args = upTo(math.MaxInt)
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		for _, arg := range args { // as the other reports name a customer
			code, ok := strings.CutPrefix(arg, "customer:")
			if !ok || code == "" || *customer != "" {
				return fault.New(fault.Invalid, "this report covers one customer or all, so it cannot take %.60q", arg).Try("--customer CODE")
			}
			*customer = code
		}
		saved := *file != "" && *file != "-"
		if req.format == "" && !saved {
			req.format = "text"
		} else if req.format, err = reportFormat(req.format, *file); err != nil {
			return err
		}
		r, whole, err := ask(ctx, c, documentRequest{validText(*customer), validText(req.format), validText(req.language)})
		if err != nil {
			return err
		}
		out := reportJSON{Report: cmd.Name(), Format: req.format, Machines: r.GetMachines(), Summary: r.GetSummary()}
		switch {
		case saved:
			out.File, err = *file, saveReport(*file, r.GetContent())
		case a.json:
			out.Content = string(r.GetContent())
		default:
			_, err = a.out.Write(r.GetContent())
		}
		switch {
		case err != nil:
			return err
		case a.json:
			return a.printJSON(whole(out))
		case saved:
			a.say("%s\nSaved as %s.", printable(r.GetSummary()), *file)
		case req.format != "text":
			a.say("%s", printable(r.GetSummary()))
		}
		return nil
	})
	return cmd
}
