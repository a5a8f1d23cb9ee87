package main

import (
	"context"
	"os"
	"os/signal"
	"path"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/feature/jobs/scriptsource"
	"warren/node/client"
	"warren/node/fault"
)

// The outcomes of a file that is not imported: it is no script, or one with a fault.
const importSkipped, importFailed = "skipped", "failed"

type importedJSON struct {
	File string `json:"file"`
	Name string `json:"name"`
	// Outcome is `added`, `changed`, `unchanged`, `skipped` or `failed`.
	Outcome string `json:"outcome"`
	Version uint64 `json:"version"`
	// Reason says why the file was skipped or has failed.
	Reason string `json:"reason"`
}

func newScriptImport(a *app) *cobra.Command {
	var source scriptsource.Source
	var dry, takeOver bool
	var customer func() (*string, error)
	cmd := &cobra.Command{
		Use:   "import FOLDER|URL [--ref REF] [--path DIR]",
		Short: "Import the scripts of a folder or a git repository",
		Long: `Add each .sh, .ps1, .cmd and .bat file, and each file that begins with #!, as you
would with "warren script add". You sign them, so read them first. A script that
has not changed gets no new version, and none is removed.

A repository is read with the program git, over https or ssh. Symbolic links and
submodules are not followed, and names that begin with a dot are left out. One
import takes up to 500 scripts and 16 MiB, among up to 10,000 files.

The exit code is 1 if a script could not be imported.`,
		Example: `  warren script import ./scripts --dry-run
  warren script import https://example.com/it/scripts.git --ref v3 --path linux`,
		Args: exactArgs("FOLDER or URL"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			code, err := customer()
			if err != nil {
				return err
			}
			source.Location = args[0]
			reading, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM) // so that the clone is removed
			files, err := source.Read(reading)
			stop()
			if err != nil {
				return err
			}
			var report []importedJSON
			if len(files) > scriptsAtOnce {
				a.say("The controllers take about 10 scripts a second, so this takes a moment.")
			}
			for _, f := range files {
				line, err := a.importFile(ctx, c, f, &jobv1.PutScriptRequest{DryRun: dry, TakeOver: takeOver, Customer: code})
				if err != nil {
					if len(report) > 0 {
						a.say("The import stopped at %s. Repeat it to go on from there.", printable(f.Path))
					}
					return err
				}
				report = append(report, line)
			}
			return a.printImport(report, dry)
		}),
	}
	customer = a.customerFlags(cmd)
	cmd.Flags().StringVar(&source.Ref, "ref", "", "read this branch or tag (default: the repository's default branch)")
	cmd.Flags().StringVar(&source.Path, "path", "", "read only this folder of the source")
	cmd.Flags().BoolVar(&takeOver, "take-over", false, takeOverUsage)
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would be imported, save nothing")
	return cmd
}

// scriptsAtOnce is how many scripts a controller takes before its rate limit applies.
const scriptsAtOnce = 100

// importFile returns an error only where the next file would fare no better.
func (a *app) importFile(ctx context.Context, c *client.Local, f scriptsource.File, req *jobv1.PutScriptRequest) (importedJSON, error) {
	line := importedJSON{File: f.Path, Name: f.Name, Outcome: importFailed, Reason: f.Skipped}
	if f.Skipped != "" {
		if !f.Faulty {
			line.Outcome = importSkipped
		}
		return line, nil
	}
	req.Name = f.Name
	req.File = printable(path.Base(f.Path))
	req.Text = f.Content
	r, err := c.Scripts.Put(ctx, req)
	switch kind := fault.KindOf(err); {
	case err == nil:
		a.warnOfScript(r.GetScript())
		line.Outcome = r.GetOutcome()
		line.Version = r.GetScript().GetVersion()
	case kind == fault.Invalid, kind == fault.Conflict, kind == fault.Denied && fault.Of(err).Reason == client.OthersScript:
		line.Reason = strings.TrimPrefix(fault.Format(err), "warren: ")
	default:
		return line, err
	}
	return line, nil
}

func (a *app) printImport(report []importedJSON, dry bool) (err error) {
	n := map[string]int{}
	for _, line := range report {
		n[line.Outcome]++
	}
	switch {
	case a.json:
		// JSON of script import.
		err = a.printJSON(struct {
			DryRun bool           `json:"dry_run"`
			Files  []importedJSON `json:"files"`
		}{dry, nonNil(report)})
	case len(report) == 0:
		a.say("There are no files to import.")
	default:
		err = a.table([]string{"FILE", "OUTCOME", "DETAIL"}, mapped(report, func(line importedJSON) []string {
			if line.Reason == "" {
				line.Reason = client.ScriptLabel(&jobv1.LibraryScript{Name: line.Name, Version: line.Version})
			}
			return []string{line.File, line.Outcome, line.Reason}
		}))
		a.say("%d added, %d changed, %d unchanged, %d skipped, %d failed.",
			n[client.ScriptAdded], n[client.ScriptChanged], n[client.ScriptUnchanged], n[importSkipped], n[importFailed])
		if dry {
			a.say("Dry run: nothing was saved.")
		}
	}
	if err == nil && n[importFailed] > 0 {
		return exitCode(1)
	}
	return err
}
