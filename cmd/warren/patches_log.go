package main

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

type patchLogJSON struct {
	// Runs begins with the newest.
	Runs []patchRunJSON `json:"runs"`
	// Warning says why the log may be incomplete.
	Warning string `json:"warning"`
}

type patchRunJSON struct {
	Time   string `json:"time"`
	Device string `json:"device"`
	// ID is the machine's ID.
	ID  string `json:"id"`
	Job string `json:"job"`
	// Name, `summary`, `author`, `approved_by` and `reason` are those of the job.
	Name       string `json:"name"`
	Summary    string `json:"summary"`
	Author     string `json:"author"`
	ApprovedBy string `json:"approved_by"`
	Reason     string `json:"reason"`
	// State and `changes` are as in a result of [run](#run), and `detail` is the `reason` of that result.
	State   string            `json:"state"`
	Detail  string            `json:"detail"`
	Changes []patchChangeJSON `json:"changes"`
}

type patchChangeJSON struct {
	Kind     string `json:"kind"`
	Subject  string `json:"subject"`
	Before   string `json:"before"`
	After    string `json:"after"`
	Security bool   `json:"security"`
}

func newPatchesLog(a *app) *cobra.Command {
	var since, format string
	cmd := &cobra.Command{
		Use:   "log [SELECTOR...]",
		Short: "List what jobs have installed and removed",
		Long: `List what jobs have installed and removed, newest first: each package with its
version before and after, who signed the job, and how it ended. Runs that failed
or changed nothing are listed too. For changes that were made without warren,
see "warren report changes".`,
		Example:           "  warren patches log web-1\n  warren patches log customer:acme --since 90d --format csv > acme.csv",
		ValidArgsFunction: a.completeSelector,
		Args:              cobra.ArbitraryArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
			req := &jobv1.PatchLogRequest{Selector: args, Csv: format == "csv"}
			if format != "table" && format != "csv" {
				return badFlag("format", format, "table or csv").Try("--format csv")
			}
			if req.GetCsv() && a.json {
				return fault.New(fault.Invalid, "--format csv and --json are two formats").Try("one of them")
			}
			if req.Since, err = sinceOf(since, time.Now()); err != nil {
				return err
			}
			log, err := c.Patches.Log(ctx, req)
			if err != nil {
				return err
			}
			a.warnOfQueries(args...)
			switch {
			case a.json:
				// JSON of patches log.
				return a.printJSON(patchLogOf(log))
			case req.GetCsv():
				_, err = a.out.Write(log.GetCsv())
			case len(log.GetRuns()) == 0:
				a.say("No job for updates or software has run in that period.")
			default:
				err = a.table([]string{"TIME", "DEVICE", "JOB", "BY", "STATE", "PACKAGE", "BEFORE", "AFTER", "SECURITY"}, dashed(patchLogRows(log)))
			}
			if log.GetWarning() != "" {
				a.say("warning: %s", printable(log.GetWarning()))
			}
			return err
		}),
	}
	cmd.Flags().StringVar(&since, "since", "30d", "start of the period: a duration ago or a time")
	cmd.Flags().StringVar(&format, "format", "table", "table, or csv for a spreadsheet")
	a.completeFlag(cmd, "format", oneOf("table", "csv"))
	return cmd
}

func patchLogOf(log *jobv1.PatchLog) patchLogJSON {
	out := patchLogJSON{Runs: []patchRunJSON{}, Warning: log.GetWarning()}
	for _, run := range log.GetRuns() {
		r := run.GetResult()
		j := patchRunJSON{
			Time: stamp(millis(r.GetEnded())), Device: r.GetDevice(), ID: r.GetNode(), Job: r.GetJob(), Name: run.GetName(), Summary: r.GetSummary(),
			Author: run.GetAuthor(), ApprovedBy: run.GetApprovedBy(), Reason: run.GetReason(), State: client.RunWord(r.GetState()), Detail: r.GetReason(),
			Changes: []patchChangeJSON{},
		}
		for _, c := range r.GetChanges() {
			j.Changes = append(j.Changes, patchChangeJSON{c.GetKind(), c.GetSubject(), c.GetBefore(), c.GetAfter(), c.GetSecurity()})
		}
		out.Runs = append(out.Runs, j)
	}
	return out
}

func patchLogRows(log *jobv1.PatchLog) (rows [][]string) {
	for _, run := range log.GetRuns() {
		r := run.GetResult()
		changes := r.GetChanges()
		if len(changes) == 0 {
			changes = []*jobv1.Change{nil}
		}
		for _, c := range changes {
			if c.GetKind() == "boot" {
				c = &jobv1.Change{Subject: "(reboot)"}
			}
			rows = append(rows, []string{
				clock(millis(r.GetEnded())), r.GetDevice(), cmp.Or(run.GetName(), short(r.GetJob())), run.GetAuthor(), client.RunWord(r.GetState()),
				c.GetSubject(), c.GetBefore(), c.GetAfter(), onlyIf(c.GetSecurity(), "yes"),
			})
		}
	}
	return rows
}
