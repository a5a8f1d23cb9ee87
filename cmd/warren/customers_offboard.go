package main

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	customerv1 "warren/api/warren/customer/v1"
	"warren/internal/disk"
	"warren/node/client"
	"warren/node/fault"
)

type endedItem = customerv1.OffboardingItem

type endedItemJSON struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	ID   string `json:"id"`
	Note string `json:"note"`
	// Mutes is what an item of the kind `window` or `silence` mutes. Only those kinds have `author`, and
	// `until` or `every`.
	Mutes  []string `json:"mutes,omitempty"`
	Author string   `json:"author,omitempty"`
	Until  string   `json:"until,omitempty"`
	Every  string   `json:"every,omitempty"`
}

func mutes(it *endedItem) bool { return it.GetKind() == "window" || it.GetKind() == "silence" }

// sayMuted says what each window and silence among items mutes, by whom and until when.
func (a *app) sayMuted(items []*endedItem) {
	for _, it := range items {
		if !mutes(it) {
			continue
		}
		when := "until " + cmp.Or(clock(millis(it.GetUntil())), "it resolves")
		if it.GetEvery() != "" {
			length := span(time.Duration(it.GetDurationMs()) * time.Millisecond)
			when = fmt.Sprintf("for %s on the schedule %s, without an end", length.String(), printable(it.GetEvery()))
		}
		a.say("The %s %q of %s mutes %s %s.", it.GetKind(), printable(it.GetName()), printable(it.GetAuthor()), cmp.Or(some(it.GetTargets(), 0), "alerts"), when)
	}
}

func endedItemsJSON(items []*endedItem) []endedItemJSON {
	return mapped(items, func(it *endedItem) endedItemJSON {
		out := endedItemJSON{Kind: it.GetKind(), Name: it.GetName(), ID: it.GetId(), Note: it.GetNote()}
		if mutes(it) {
			out.Mutes = it.GetTargets()
			out.Author = it.GetAuthor()
			out.Until = stamp(millis(it.GetUntil()))
			out.Every = it.GetEvery()
		}
		return out
	})
}

type offboardedJSON struct {
	Code       string `json:"code"`
	Name       string `json:"name"`
	DryRun     bool   `json:"dry_run"`
	Offboarded bool   `json:"offboarded"`
	// Export is the folder of the export, and is empty if this call wrote none.
	Export string `json:"export"`
	// Ended lists what is ended.
	// - `kind` is `invite`, `claim`, `job`, `check`, `remediation`, `window`, `silence`, `report`, `alerts`,
	//   `receiver`, `script`, `search`, `secret`, `acceptance`, `request`, `crisis`, `backup-plan`,
	//   `backup-store`, `backup`, `policy`, `tickets`, `recordings`, `register`, `source`, `route`, `host`,
	//   `exit`, `machine`, `client` or `technician`.
	// - For the kinds `tickets`, `recordings` and `register`, `name` is the number of tickets, recordings or
	//   rows.
	// - For a `backup`, `id` is the place where it is kept.
	Ended []endedItemJSON `json:"ended"`
	// Left lists what stays, in the same format. An item's `note` says why: `controller`, `own` (you work
	// from it), `admin` (an admin works from it), `shared` (it covers others too), `used` (a plan that goes
	// on needs the store) or `kept` (backups are not deleted).
	Left []endedItemJSON `json:"left"`
	// Recordings is the folder of the saved recordings, and is absent if there were none.
	Recordings string `json:"recordings,omitempty"`
}

func newCustomersOffboard(a *app) *cobra.Command {
	var dry bool
	var out string
	var recordings recordingsSaver
	cmd := &cobra.Command{
		Use:   "offboard CODE",
		Short: "Export a customer's data, then end everything of theirs",
		Long: `End everything of a customer: invites, jobs, windows, report schedules, sources,
routes, hosts, machines, their own technicians, scripts, grants, backup plans
and stores, their tickets and recordings, and their rows of the register. No backup
is deleted.

The command shows all that and asks. It then writes the final report and an
export, and ends nothing if it cannot. The recordings are saved for the admins,
in a folder of their own beside the export's. If it is interrupted, run it
again: it finishes the rest, and keeps the first export.`,
		Example:           "  warren customers offboard acme --dry-run\n  warren customers offboard acme --out ~/former/acme",
		Args:              exactArgs("CODE"),
		ValidArgsFunction: a.completeCustomer,
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			plan, err := c.Offboarding.Preview(ctx, &customerv1.OffboardRequest{Customer: args[0]})
			if err != nil {
				return err
			}
			result := offboardedJSON{
				Code: plan.GetCode(), Name: plan.GetName(), DryRun: dry, Offboarded: plan.GetOffboarded() != 0 && len(plan.GetItems()) == 0,
				Ended: endedItemsJSON(plan.GetItems()), Left: endedItemsJSON(plan.GetLeft()),
			}
			if err := a.showEnding(plan); err != nil {
				return err
			}
			name := printable(plan.GetName())
			switch {
			case result.Offboarded:
				a.say("%s was offboarded on %s. Nothing is left to end.", name, time.UnixMilli(plan.GetOffboarded()).Format(time.DateOnly))
			case dry:
				a.say("Would offboard %s, and end what is listed.", name)
			default:
				if err := a.confirm("Offboard " + name + ", and end all this for good?"); err != nil {
					return err
				}
				if result.Export, err = a.offboard(ctx, c, plan, out, &recordings); err != nil {
					return err
				}
				result.Recordings = recordings.folder
				result.Offboarded = true
				a.say("%s is offboarded. warren stays installed on their machines, but is in no mesh.", name)
			}
			if a.json {
				// JSON of customers offboard.
				return a.printJSON(result)
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would be ended, write and change nothing")
	cmd.Flags().StringVar(&out, "out", "", "`folder` for the report and the export (default: a new one in the current folder)")
	cmd.Flags().BoolVar(&recordings.req.DiscardUnsaved, "discard-unsaved", false, "also erase recordings that cannot be saved, such as locked ones")
	_ = cmd.MarkFlagDirname("out") // the flag exists
	return cmd
}

// offboard saves the export, unless an earlier attempt has, and then ends step after step. It saves the
// recordings before each step, since sessions go on until their grants or machines have ended.
func (a *app) offboard(ctx context.Context, c *client.Local, plan *customerv1.Offboarding, out string, recordings *recordingsSaver) (folder string, _ error) {
	recordings.req.Customer = plan.GetCode()
	recordings.out = out
	defer recordings.removeEmptyFolder()

	req := &customerv1.OffboardRequest{Customer: plan.GetCode(), Shown: plan.GetShown()}
	if plan.GetOffboarding() != 0 && plan.GetOffboarded() == 0 {
		a.say("This finishes the offboarding that began on %s. The report and the export were saved then.", time.UnixMilli(plan.GetOffboarding()).Format(time.DateOnly))
	} else {
		if slices.ContainsFunc(plan.GetItems(), func(it *endedItem) bool { return it.GetKind() == "recordings" }) {
			// A folder that does not suit the recordings is refused before the export is written.
			if err := recordings.makeFolder(takesExportItself(out)); err != nil {
				return "", err
			}
		}
		a.say("Making the final report and the export...")
		export, err := c.Offboarding.Export(ctx, req)
		if err != nil {
			return "", err
		}
		if folder, err = saveExport(export, out); err != nil {
			return "", fault.New(fault.Invalid, "the export cannot be written, so nothing was ended: %w", err).Try("--out with another folder")
		}
		a.say("Saved them in %s", printable(folder))
	}
	for ended := 0; ; {
		var step *customerv1.Offboarding
		err := a.saveRecordings(ctx, c, recordings)
		if err == nil {
			step, err = c.Offboarding.End(ctx, req)
		}
		if err != nil && ended > 0 {
			a.say("The offboarding is not complete. To finish it: %s customers offboard %s", a.self(), plan.GetCode())
		}
		if err != nil || step.GetNext() == 0 {
			return folder, err
		}
		ended += len(step.GetItems())
		req.From = step.GetNext()
		req.Shown = ""
		kinds := mapped(byKind(step.GetItems()), func(row []string) string { return row[1] + " " + row[0] })
		a.say("[%d/%d] Ended: %s", ended, max(ended, len(plan.GetItems())), strings.Join(kinds, ", "))
	}
}

// saveExport unpacks an export into out, or into a new folder there unless that is empty. It
// replaces nothing, and returns once all is on the disk.
func saveExport(export *customerv1.CustomerExport, out string) (string, error) {
	archive, err := zip.NewReader(bytes.NewReader(export.GetArchive()), int64(len(export.GetArchive())))
	if err != nil {
		return "", err
	}
	folder, err := filepath.Abs(cmp.Or(out, "."))
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return "", err
	}
	if !takesExportItself(out) {
		if folder, err = makeNewFolder(folder, export.GetName()); err != nil {
			return "", err
		}
	}
	return folder, unpack(archive, folder)
}

// takesExportItself reports whether an export goes directly into out, which is so if that is empty or new.
func takesExportItself(out string) bool {
	others, err := os.ReadDir(out)
	return out != "" && len(others) == 0 && (err == nil || os.IsNotExist(err))
}

// makeNewFolder makes a private folder whose name begins with name, and returns its absolute path.
func makeNewFolder(parent, name string) (string, error) {
	parent, err := filepath.Abs(parent)
	if err == nil {
		err = os.MkdirAll(parent, 0o700)
	}
	if err != nil {
		return "", err
	}
	return os.MkdirTemp(parent, filepath.Base(name)+"-")
}

// unpack writes private files, and returns once all are on the disk.
func unpack(archive *zip.Reader, folder string) error {
	for _, packed := range archive.File {
		err := disk.ReplaceFunc(filepath.Join(folder, filepath.Base(packed.Name)), 0o600, disk.SyncFileAndDir, func(file *os.File) error {
			content, err := packed.Open()
			if err != nil {
				return err
			}
			defer content.Close()
			_, err = io.Copy(file, content)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// byKind returns a row for each kind of item: the kind, how many, and their names.
func byKind(items []*endedItem) (rows [][]string) {
	var kinds []string
	names := map[string][]string{}
	for _, it := range items {
		name := it.GetName()
		if it.GetNote() == "shared" {
			name += " (goes on for others)"
		} else if it.GetKind() == "register" {
			name = "its rows (" + name + "), erased with their history"
		} else if it.GetKind() == "tickets" {
			name = "its tickets (" + name + "), erased on every controller"
		} else if it.GetKind() == "recordings" {
			name = "its recordings (" + name + "), erased on every controller once they are saved for the admins"
		}
		names[it.GetKind()] = append(names[it.GetKind()], name)
		if !slices.Contains(kinds, it.GetKind()) {
			kinds = append(kinds, it.GetKind())
		}
	}
	for _, kind := range kinds {
		word := cmp.Or(map[string]string{"claim": "waiting machine", "report": "report schedule", "alerts": "set of alert settings", "policy": "part of the policy", "register": "part of the register", "tickets": "part of the help desk", "recordings": "set of recordings"}[kind], strings.ReplaceAll(kind, "-", " "))
		if n := len(names[kind]); n > 1 && kind == "search" {
			word += "es"
		} else if n > 1 {
			word += "s"
		}
		rows = append(rows, []string{word, fmt.Sprint(len(names[kind])), strings.Join(names[kind], ", ")})
	}
	return rows
}

// showEnding lists what a preview would end, and says what it leaves.
func (a *app) showEnding(plan *customerv1.Offboarding) error {
	if !a.json && len(plan.GetItems()) > 0 {
		if err := a.table([]string{"WHAT", "COUNT", "NAMES"}, byKind(plan.GetItems())); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(plan.GetItems(), func(it *endedItem) bool { return it.GetKind() == "secret" }) {
		a.say("The export has no passwords. Hand the secrets over first: %s secrets --customer %s", a.self(), plan.GetCode())
	}
	if !a.json {
		a.sayMuted(slices.Concat(plan.GetItems(), plan.GetLeft()))
	}
	for _, it := range plan.GetLeft() {
		name := printable(it.GetName())
		if why := map[string]string{"controller": "it is a controller", "own": "you work from it", "admin": "an admin works from it"}[it.GetNote()]; why != "" {
			a.say("%s stays in the mesh, because %s. To remove it: %s revoke %[1]s --reason TEXT", name, why, a.self())
		} else if it.GetError() != "" {
			a.say("warning: the offboarding will stop at the policy, which is refused without this customer: %s", printable(it.GetError()))
		} else if it.GetNote() == "kept" {
			a.say("The backups of %s are not deleted. They remain in %s", name, printable(it.GetDetail()))
		} else if it.GetNote() == "used" {
			a.say("The backup store %q is left, because a plan that also covers others uses it. Give that plan another store.", name)
		} else {
			a.say("The %s %q goes on for the others that it covers.", strings.ReplaceAll(it.GetKind(), "-", " "), name)
		}
	}
	return nil
}
