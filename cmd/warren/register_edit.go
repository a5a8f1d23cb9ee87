package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/node/client"
	"warren/node/fault"
)

func newRegisterSet(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set TABLE [ROW] FIELD=VALUE...",
		Short: "Add a row, or change its fields",
		Long: `Change the fields of ROW, or add a row where none is named. An empty value clears
its field. A link names its row, and several have commas between them. A field
that the table does not have is kept as an extra field.

With --revision, what others have changed since that revision is merged. Where
that is the same field, nothing is written and both values are shown.`,
		Example: `  warren register set vendors name='Example Telecom'
  warren register set components lt-042 holder=zofia@example.com \
      bought=2026-04-03 cost='1299 EUR'
  warren register set components payroll needs=srv-045,fibre`,
		Args: upTo(1000, "TABLE", "FIELD=VALUE"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(args) < 2 {
				return a.completeRow(cmd, args, typed)
			}
			table, _ := book.TableOf(args[0])
			return mapped(table.Fields, func(f book.Field) string { return f.Key + "=" }), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		},
	}
	customer := a.registerCustomerFlag(cmd)
	revision := cmd.Flags().Uint32("revision", 0, "the revision that you saw (default the newest)")
	extra := cmd.Flags().Bool("extra", false, "keep a field that looks like a misspelling")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		named := 1
		if !strings.Contains(args[1], "=") {
			named = 2
		}
		if len(args) == named || named == 2 && args[1] == "" {
			return fault.New(fault.Invalid, "a row and at least one FIELD=VALUE are needed").Try("%s --help", cmd.CommandPath())
		}
		req := &registerv1.SetRowRequest{Name: rowName(args[:named], *customer), Extra: *extra}
		if req.Values, err = fieldValues(args[named:]); err != nil {
			return err
		}
		if cmd.Flags().Changed("revision") {
			req.Revision = revision
		}
		return a.setRow(ctx, c, req)
	})
	return cmd
}

func (a *app) setRow(ctx context.Context, c *client.Local, req *registerv1.SetRowRequest) error {
	r, err := c.Register.Set(ctx, req)
	if err != nil {
		return err
	}
	name := printable(oneLine(r.GetRow().GetName()))
	switch conflicts := r.GetConflicts(); {
	case len(conflicts) > 0:
		both := mapped(conflicts, func(c *registerv1.Conflict) string {
			return fmt.Sprintf("%s is now %.200q, and you typed %.200q", c.GetKey(), c.GetTheirs(), c.GetMine())
		})
		return fault.New(fault.Conflict, "%s has changed %s meanwhile: %s", conflicts[0].GetAuthor(), name, printable(strings.Join(both, "; "))).
			Try("--revision %d to replace theirs", r.GetRow().GetRevision())
	case a.json:
		// JSON of register set.
		return a.printJSON(rowOf(r.GetRow()))
	case r.GetAdded() && name == r.GetRow().GetId():
		a.say("Added %s to the %s.", name, r.GetRow().GetTable())
	case r.GetAdded():
		a.say("Added %s to the %s as %s.", name, r.GetRow().GetTable(), r.GetRow().GetId())
	case r.GetChange() == "":
		a.say("%s has these values already.", name)
	default:
		a.say("Changed %s.", name)
	}
	return nil
}

func newRegisterRemove(a *app, erase bool) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "remove TABLE ROW",
		Short:             "Remove a row; undo brings it back",
		Example:           "  warren register remove contracts 'Old web hosting'",
		Args:              exactArgs("TABLE", "ROW"),
		ValidArgsFunction: a.completeRow,
	}
	if erase {
		cmd.Use = "erase TABLE ROW"
		cmd.Short = "Erase a row and its history, for good"
		cmd.Example = "  warren register erase people zofia@example.com --dry-run"
		cmd.Long = `Erase a row and its history. For a person, their name, e-mail address and phone
number are also taken out of other rows, and their loans lose their texts.

Backups keep it, and so does a technician's machine until it is next online. A
device that names the person as its owner does so for good, in the trust log.`
	}
	customer := a.registerCustomerFlag(cmd)
	dry := cmd.Flags().Bool("dry-run", false, "only say what would go")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		var r *registerv1.RemoveRowResponse
		name := rowName(args, *customer)
		return a.removing(*dry, func(dry bool) (what string, err error) {
			if r, err = c.Register.Remove(ctx, &registerv1.RemoveRowRequest{Name: name, Erase: erase, DryRun: dry}); err != nil {
				return "", err
			}
			name.Row, what = r.GetRow().GetId(), printable(oneLine(r.GetRow().GetName()))
			if n := r.GetBacklinks(); n > 0 {
				what += fmt.Sprintf(" (linked from %s)", count(uint64(n), "row"))
			}
			if erase {
				what += " with its history, for good"
			}
			if n := len(r.GetOthers()); n > 0 {
				what += fmt.Sprintf(", and what is said of them in %s: %s", count(uint64(n), "other row"), printable(fault.FirstNames(mapped(r.GetOthers(), (*registerv1.Row).GetName))))
			}
			return what, nil
		}, func() any {
			// JSON of register remove, register erase: `others` has the IDs of the other rows that lose text or
			// history.
			return map[string]any{"id": r.GetRow().GetId(), "others": nonNil(mapped(r.GetOthers(), (*registerv1.Row).GetId)), "dry_run": *dry}
		})
	})
	return cmd
}

type rowChangeJSON struct {
	// Change is the ID that `register undo` takes.
	Change string    `json:"change"`
	Time   time.Time `json:"time"`
	Author string    `json:"author"`
	// Cause is `edit`, `import`, `remove`, `erase`, `undo`, `loan` or `lost`.
	Cause string `json:"cause"`
	// Rows is how many rows the change has written. The keys from `table` on are about the first of them.
	Rows     uint32 `json:"rows"`
	Table    string `json:"table"`
	ID       string `json:"id"`
	Name     string `json:"name"`
	Revision uint32 `json:"revision"`
	// Effect is `added`, `changed`, `removed`, `erased`, or `unknown` where the version before is gone.
	Effect      string              `json:"effect"`
	Differences []rowDifferenceJSON `json:"differences"`
}

type rowDifferenceJSON struct {
	Field  string `json:"field"`
	Before string `json:"before"`
	After  string `json:"after"`
}

func rowChangeOf(c *registerv1.Change) rowChangeJSON {
	return rowChangeJSON{
		c.GetId(), millis(c.GetTime()), c.GetAuthor(), c.GetCause(), c.GetRows(), c.GetTable(), c.GetRow(), c.GetName(), c.GetRevision(), c.GetEffect(),
		nonNil(mapped(c.GetDifferences(), func(d *registerv1.Difference) rowDifferenceJSON {
			return rowDifferenceJSON{d.GetKey(), d.GetBefore(), d.GetAfter()}
		})),
	}
}

// what says in one line what a change did.
func (c rowChangeJSON) what() string {
	switch {
	case c.Rows > 1:
		return fmt.Sprintf("%d rows of %s", c.Rows, c.Table)
	case c.Effect == "unknown":
		return fmt.Sprintf("%s: the oldest version that is kept", oneLine(c.Name))
	case c.Effect != "changed":
		return c.Effect + " " + oneLine(c.Name)
	}
	return oneLine(c.Name + ": " + strings.Join(mapped(c.Differences, func(d rowDifferenceJSON) string {
		return fmt.Sprintf("%s from %.60q to %.60q", d.Field, d.Before, d.After)
	}), ", "))
}

func newRegisterHistory(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "history [TABLE [ROW]]",
		Short:             "List the last ten versions of a row, or the latest changes",
		Example:           "  warren register history components lt-042\n  warren register history contracts",
		Args:              upTo(2),
		ValidArgsFunction: a.completeRow,
	}
	customer := a.registerCustomerFlag(cmd)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		r, err := c.Register.History(ctx, &registerv1.RowHistoryRequest{Name: rowName(args, *customer)})
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		all := mapped(r.GetChanges(), rowChangeOf)
		switch {
		case a.json:
			// JSON of register history.
			return a.printJSON(nonNil(all))
		case len(all) == 0:
			a.say("Nothing was written there yet.")
			return nil
		}
		return a.table([]string{"CHANGE", "WHEN", "WHO", "HOW", "WHAT"}, mapped(all, func(c rowChangeJSON) []string {
			return []string{c.Change, stamp(c.Time), c.Author, c.Cause, c.what()}
		}))
	})
	return cmd
}

func newRegisterUndo(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "undo [TABLE] [ROW | CHANGE]",
		Short: "Take an edit or a whole import back",
		Long: `Undo your newest change of a table, the newest change of a row, or the change
with an ID that history lists. Undoing again goes further back. What others have
changed since stays, and is named.`,
		Example:           "  warren register undo components\n  warren register undo components lt-042",
		Args:              upTo(2),
		ValidArgsFunction: a.completeRow,
	}
	customer := a.registerCustomerFlag(cmd)
	dry := cmd.Flags().Bool("dry-run", false, "only say what would be undone")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req := &registerv1.UndoRowsRequest{Name: rowName(args, *customer), DryRun: true}
		if _, isID := book.ParseID(req.GetName().GetTable()); isID && len(args) == 1 {
			req.Name.Table = ""
			req.Name.Row = args[0]
		}
		r, err := c.Register.Undo(ctx, req)
		if err != nil {
			return err
		}
		a.sayEach(r.GetKept())
		undone := rowChangeOf(r.GetUndone())
		did := "Would undo"
		what := printable(fmt.Sprintf("the %s by %s of %s (%s)", undone.Cause, undone.Author, stamp(undone.Time), undone.what()))
		if !*dry {
			if err := a.confirm("Undo " + what + "?"); err != nil {
				return err
			}
			req.DryRun = false
			did = "Undid"
			if req.GetName().GetRow() == "" {
				req.Name.Row = undone.Change
			}
			if r, err = c.Register.Undo(ctx, req); err != nil {
				return err
			}
		}
		if a.json {
			// JSON of register undo: `undone` is the ID of the change, `restored` counts the rows that get their
			// earlier values, and `removed` those that it had added. `kept` says what stays as it is, and why.
			return a.printJSON(map[string]any{"undone": undone.Change, "restored": r.GetRestored(), "removed": r.GetRemoved(), "kept": nonNil(r.GetKept()), "dry_run": *dry})
		}
		a.say("%s %s: %d restored, %d removed.", did, what, r.GetRestored(), r.GetRemoved())
		return nil
	})
	return cmd
}
