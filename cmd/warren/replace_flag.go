package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
)

// addReplaceFlag adds --replace, with which a command that creates something can be repeated.
func addReplaceFlag(cmd *cobra.Command, usage string) *bool {
	return cmd.Flags().Bool("replace", false, usage+"; if it is the same, change nothing")
}

// addKeepFlag adds --keep-rest, with which --replace changes only what the command names.
func addKeepFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("keep-rest", false, "with --replace: keep the settings that the command does not name")
}

// previewReplacement says which job a spec would replace. It reports whether the job is there as it should be.
func (a *app) previewReplacement(ctx context.Context, c *client.Local, spec *jobv1.Spec) (isDone bool, _ error) {
	r, err := c.Jobs.Put(ctx, &jobv1.PutJobRequest{Spec: spec, DryRun: true})
	if err != nil {
		return false, err
	}
	id := short(r.GetJob().GetId())
	switch {
	case r.GetReplaces() && !a.json:
		a.say("This replaces job %s.", id)
	case r.GetUnchanged() && a.json:
		// JSON of job create --replace: This is printed if the job
		// [exists as it should be](automation.md#setup-that-can-be-repeated). Otherwise the command prints
		// what it does without `--replace`.
		return true, a.printJSON(struct {
			jobJSON
			// Unchanged is always true, since nothing was signed.
			Unchanged bool `json:"unchanged"`
		}{jobOf(r.GetJob()), true})
	case r.GetUnchanged():
		a.say("Nothing changes: job %s is the same, and its state is %s.", id, jobOf(r.GetJob()).State)
		_, err = fmt.Fprintln(a.out, id)
		return true, err
	}
	return false, nil
}

// replaceJob is createJob with --replace.
func (a *app) replaceJob(ctx context.Context, c *client.Local, spec *jobv1.Spec, p *jobv1.PreviewResponse) error {
	r, err := c.Jobs.Put(ctx, &jobv1.PutJobRequest{Spec: spec})
	if err != nil {
		return err
	}
	if r.GetReplaces() {
		return a.sayJobStored(r.GetJob(), p, "Replaced")
	}
	return a.sayJobStored(r.GetJob(), p, "Created")
}
