package main

import (
	"context"
	"encoding/json"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type exportedRecordJSON struct {
	recordJSON
	// Canonical has the bytes that the log has hashed.
	Canonical []byte `json:"canonical"`
}

func newAuditExport(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Write the audit log out, to keep it for longer",
		Long: `Write every record that the controllers still keep to standard output, the oldest
first, as one line of JSON each. At the end the command says with which --from
the next export continues, and how many records were gone already.

Only admins can export the log.`,
		Example: "  warren audit export > audit.jsonl\n  warren audit export --from 52118 >> audit.jsonl",
		Args:    noArgs,
	}
	from := cmd.Flags().Uint64("from", 0, "begin at the record with this number")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error { return a.exportAudit(ctx, c, *from) })
	return cmd
}

func (a *app) exportAudit(ctx context.Context, c *client.Local, from uint64) error {
	const progressEvery = 5 * time.Second
	lines := json.NewEncoder(a.out)
	next := from
	var written uint64
	lastProgress := time.Now()

	for {
		page, err := c.Audit.Export(ctx, &warrenv1.ExportAuditRequest{From: next})
		if err != nil && written > 0 {
			return fault.Of(err).Try("again with --from %d, for the rest", next)
		}
		if err != nil {
			return err
		}
		if len(page.GetRecords()) == 0 {
			break
		}

		for _, r := range page.GetRecords() {
			// JSON of audit export: There is one record on each line, also without `--json`.
			if err := lines.Encode(exportedRecordJSON{recordOf(r.GetShown()), r.GetCanonical()}); err != nil {
				return fault.New(fault.Internal, "write the export: %w", err).Try("again on a disk with free space")
			}
			next = r.GetShown().GetSequence() + 1
			written++
		}
		if time.Since(lastProgress) > progressEvery {
			a.say("%s so far.", count(written, "record"))
			lastProgress = time.Now()
		}
	}

	if from > 0 {
		a.warnOfRestore(ctx, c)
	}
	if gone := next - from - written; gone > 0 {
		a.say("note: the export lacks %s that the log no longer keeps.", count(gone, "record"))
	}
	a.say("Exported %s. The next export continues with --from %d.", count(written, "record"), next)
	return nil
}

// warnOfRestore says that a continued export may lack records, since a restored log uses numbers again.
func (a *app) warnOfRestore(ctx context.Context, c *client.Local) {
	status, _ := c.Node.Status(ctx, &warrenv1.StatusRequest{}) // the export itself has worked
	for _, p := range status.GetProblems() {
		if p.GetCode() == "audit-resumed" {
			a.say("warning: %s was restored at %s. If your last export is older, begin a new one without --from.", printable(p.GetTarget()), clock(millis(p.GetSince())))
		}
	}
}
