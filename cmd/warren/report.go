package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

type reportJSON struct {
	Report string `json:"report"`
	// Format is `html` or `csv`. The reports from the register also have `text`, which is their default without
	// `--out`.
	Format   string `json:"format"`
	Machines uint32 `json:"machines"`
	// Summary is the result in words. It also says so if a selector matches nothing.
	Summary string `json:"summary"`
	File    string `json:"file"`
	// Content is the report itself, and is empty if it was written to `file`.
	Content string `json:"content"`
}

func newReport(a *app) *cobra.Command {
	req := &fleetv1.RenderReportRequest{}
	var file, since string
	cmd := &cobra.Command{
		Use:   "report NAME [SELECTOR...]",
		Short: "Make a report to print or to open in a spreadsheet",
		Long: `Make a report as HTML to print, or as CSV for a spreadsheet. NAME is one of:

  summary       a calendar month for a customer: verdict, availability, incidents,
                updates, security, work done and what to plan for; as CSV its incidents
  health        alerts, latest readings and pending updates
  availability  time up, down and unknown
  inventory     hardware and operating systems
  changes       packages, accounts, services and more that have changed

SELECTOR is a device, tag:T, site:S, customer:C, a saved search or an expression.
Without one, the report covers every machine that you have access to.`,
		Example: `  warren report summary customer:acme --month 2026-11 --out acme.html
  warren report health --out health.html
  warren report availability customer:acme --since 7d --out acme.html
  warren report inventory site:berlin --format csv > berlin.csv`,
		ValidArgsFunction: a.completeReport,
		Args:              upTo(math.MaxInt, "NAME (summary, health, availability, inventory or changes)"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
			if req.Since, err = sinceOf(since, time.Now()); err != nil {
				return err
			}
			if req.Format, err = reportFormat(req.GetFormat(), file); err != nil {
				return err
			}
			req.Report = args[0]
			req.Selector = args[1:]
			r, err := c.Reports.Render(ctx, req)
			if err != nil {
				return err
			}
			a.warnOfQueries(req.GetSelector()...)
			out := reportJSON{Report: args[0], Format: req.GetFormat(), Machines: r.GetMachines(), Summary: r.GetSummary()}
			switch {
			case file != "" && file != "-":
				out.File, err = file, saveReport(file, r.GetContent())
			case a.json:
				out.Content = string(r.GetContent())
			default:
				_, err = a.out.Write(r.GetContent())
			}
			if err != nil {
				return err
			}
			if a.json {
				// JSON of report.
				return a.printJSON(out)
			}
			a.say("%s", printable(strings.NewReplacer("\u00a0", " ", "\u202f", " ").Replace(r.GetSummary())))
			if out.File != "" {
				a.say("Saved as %s.", file)
			}
			return nil
		}),
	}
	f := cmd.Flags()
	f.StringVar(&req.Format, "format", "", "html or csv (default: csv if --out ends in .csv, else html)")
	f.StringVar(&file, "out", "", "file to write, replacing it (default: standard output)")
	f.StringVar(&since, "since", "", "start of the period for availability and changes: a duration ago or a time (default: 30d)")
	f.StringVar(&req.Month, "month", "", "calendar month to cover, such as 2026-11 (default of summary: the last whole one)")
	f.StringVar(&req.Until, "until", "", "last day of its month to cover, such as 2026-11-15")
	f.StringVar(&req.Language, "language", "", "en or de (default: en; of summary the customer's)")
	f.StringVar(&req.Timezone, "timezone", "", "time zone of an HTML report, such as Europe/Berlin (default: this machine's; of summary the customer's)")
	a.completeFlag(cmd, "format", oneOf("html", "csv"))
	a.completeFlag(cmd, "language", oneOf("en", "de"))
	a.completeFlag(cmd, "month", oneOf(recentMonths(time.Now())...))
	cmd.AddCommand(newReportAccess(a), newReportSavings(a), newReportReadiness(a), newReportHardware(a))
	cmd.AddCommand(newReportBranding(a), newReportSchedule(a), newReportSchedules(a), newReportUnschedule(a))
	return cmd
}

// recentMonths returns the months whose history controllers keep, the newest first.
func recentMonths(now time.Time) (months []string) {
	for back := range time.Month(14) {
		months = append(months, time.Date(now.Year(), now.Month()-back, 1, 0, 0, 0, 0, time.UTC).Format("2006-01"))
	}
	return months
}

// reportFormat is the one given, else the one that the file's name promises.
func reportFormat(given, file string) (string, error) {
	if given != "" {
		return strings.ToLower(given), nil
	}
	switch ext := strings.ToLower(filepath.Ext(file)); ext {
	case ".csv":
		return "csv", nil
	case ".pdf":
		return "", fault.New(fault.Invalid, "reports are HTML or CSV, not PDF").Try("a name that ends in .html, then print that file from a browser")
	case ".xlsx", ".xls", ".ods":
		return "", fault.New(fault.Invalid, "reports are HTML or CSV, not %s", ext).Try("a name that ends in .csv, which spreadsheets open")
	}
	return "html", nil
}

func (a *app) completeReport(cmd *cobra.Command, given []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(given) == 0 {
		return []string{"summary", "health", "availability", "inventory", "changes"}, cobra.ShellCompDirectiveNoFileComp
	}
	return a.withAgentless(a.completeSelector, true)(cmd, given[1:], typed)
}

func saveReport(file string, content []byte) error {
	switch err := os.WriteFile(file, content, 0o666); {
	case errors.Is(err, fs.ErrNotExist):
		return fault.New(fault.NotFound, "the folder of %s does not exist", file).Try("another folder")
	case errors.Is(err, fs.ErrPermission):
		return fault.New(fault.Denied, "you may not write %s", file).Try("another folder")
	case err != nil:
		return fault.New(fault.Invalid, "cannot write %s: %w", file, errors.Unwrap(err)).Try("another file")
	}
	return nil
}

type scheduleJSON struct {
	Name     string   `json:"name"`
	Report   string   `json:"report"`
	Selector []string `json:"selector"`
	Format   string   `json:"format"`
	// To names the mail receivers.
	To []string `json:"to"`
	// Every is `day`, `week` or `month`.
	Every string `json:"every"`
	// At is a time of day such as `07:00`.
	At       string `json:"at"`
	Timezone string `json:"timezone"`
	Author   string `json:"author"`
	Next     string `json:"next"`
	// Language is empty for the default.
	Language string `json:"language"`
	// Problem says why a receiver would not get the report, or did not get the last one. Only `report schedules`
	// has it.
	Problem string `json:"problem,omitempty"`
}

func scheduleOf(s *fleetv1.ReportSchedule) scheduleJSON {
	return scheduleJSON{
		Name: s.GetName(), Report: s.GetReport(), Selector: nonNil(s.GetSelector()), Format: s.GetFormat(), To: nonNil(s.GetTo()),
		Every: s.GetEvery(), At: s.GetAt(), Timezone: s.GetTimezone(), Author: s.GetAuthor(), Next: stamp(millis(s.GetNext())),
		Language: s.GetLanguage(), Problem: s.GetProblem(),
	}
}

func newReportSchedule(a *app) *cobra.Command {
	req := &fleetv1.ReportSchedule{}
	var every string
	cmd := &cobra.Command{
		Use:   "schedule SCHEDULE NAME [SELECTOR...]",
		Short: "Send a report by mail every day, week or month",
		Long: `Send the report NAME by mail every day, every Monday, or on the first of every
month. SCHEDULE is a name of your choice; using it again replaces that schedule.
The controllers send the report, of the machines that you have access to at that
time. A summary is sent monthly, and covers the calendar month before. Only admins
can schedule reports.

A receiver whose routes are all for certain customers gets only reports that
cover nobody else. That is checked now, and whenever the report is due.`,
		Example: `  warren report schedule monday health --to desk
  warren report schedule acme summary customer:acme --to acme`,
		ValidArgsFunction: func(cmd *cobra.Command, given []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(given) == 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return a.completeReport(cmd, given[1:], typed)
		},
		Args: upTo(math.MaxInt, "SCHEDULE", "NAME (summary, health, availability, inventory or changes)"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req.Name = args[0]
			req.Report = args[1]
			req.Selector = args[2:]
			req.Every = cmp.Or(every, "week")
			if every == "" && args[1] == "summary" {
				req.Every = "month"
			}
			s, err := c.Reports.PutSchedule(ctx, req)
			if err != nil {
				return err
			}
			if a.json {
				// JSON of report schedule.
				return a.printJSON(scheduleOf(s))
			}
			a.say("Scheduled %s. The first report is due %s.", s.GetName(), clock(millis(s.GetNext())))
			return nil
		}),
	}
	f := cmd.Flags()
	f.StringSliceVar(&req.To, "to", nil, "mail receiver from warren alerts notify show; repeatable")
	f.StringVar(&every, "every", "", "day, week or month (default: week; of summary month)")
	f.StringVar(&req.At, "at", "07:00", "time of day")
	f.StringVar(&req.Timezone, "timezone", "", "time zone, such as Europe/Berlin (default: UTC; of summary the customer's)")
	f.StringVar(&req.Language, "language", "", "en or de (default: en; of summary the customer's)")
	a.completeFlag(cmd, "language", oneOf("en", "de"))
	f.StringVar(&req.Format, "format", "html", "html or csv")
	a.completeFlag(cmd, "format", oneOf("html", "csv"))
	a.completeFlag(cmd, "every", oneOf("day", "week", "month"))
	return cmd
}

func newReportSchedules(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "schedules",
		Short:   "List the reports that are sent by mail",
		Example: "  warren report schedules",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Reports.ListSchedules(ctx, &fleetv1.ListReportSchedulesRequest{})
			if err != nil {
				return err
			}
			out := []scheduleJSON{}
			var rows [][]string
			for _, s := range r.GetSchedules() {
				out = append(out, scheduleOf(s))
				rows = append(rows, []string{
					s.GetName(), s.GetReport(), cmp.Or(strings.Join(s.GetSelector(), " "), "all"), strings.Join(s.GetTo(), ", "),
					s.GetEvery(), clock(millis(s.GetNext())), s.GetAuthor(),
				})
			}
			if a.json {
				// JSON of report schedules.
				return a.printJSON(out)
			}
			if len(rows) == 0 {
				a.say("No reports are scheduled. To add one: %s report schedule monday health --to RECEIVER", a.self())
				return nil
			}
			err = a.table([]string{"SCHEDULE", "REPORT", "MACHINES", "TO", "EVERY", "NEXT", "BY"}, rows)
			for _, s := range out {
				if s.Problem != "" {
					a.say("warning: %s may not arrive: %s. Change it with: %s report schedule", s.Name, printable(s.Problem), a.self())
				}
			}
			return err
		}),
	}
}

func newReportUnschedule(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:     "unschedule SCHEDULE",
		Short:   "Stop sending a report by mail",
		Example: "  warren report unschedule monday",
		Args:    exactArgs("SCHEDULE"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			s, err := c.Reports.DeleteSchedule(ctx, &fleetv1.DeleteReportScheduleRequest{Name: args[0], DryRun: true})
			if err != nil {
				return err
			}
			what := printable("sending the " + s.GetReport() + " report to " + strings.Join(s.GetTo(), ", "))
			if !dry {
				if err := a.confirm("Stop " + what + "?"); err != nil {
					return err
				}
				if s, err = c.Reports.DeleteSchedule(ctx, &fleetv1.DeleteReportScheduleRequest{Name: args[0]}); err != nil {
					return err
				}
			}
			switch {
			case a.json:
				// JSON of report unschedule.
				return a.printJSON(scheduleOf(s))
			case dry:
				a.say("Would stop %s.", what)
			default:
				a.say("Stopped %s.", what)
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show the schedule, change nothing")
	return cmd
}
