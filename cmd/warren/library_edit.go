package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

const takeOverUsage = "as an admin, replace somebody else's script and become its owner"

// scriptFile reads a file for the library, or standard input for "-", which has no name.
func (a *app) scriptFile(path string) (name string, content []byte, err error) {
	if path != "-" {
		name = printable(filepath.Base(path))
	}
	content, err = a.readInput(path, client.MaxScriptFile)
	return name, content, err
}

func (a *app) putScript(ctx context.Context, c *client.Local, req *jobv1.PutScriptRequest) error {
	r, err := c.Scripts.Put(ctx, req)
	if err != nil {
		return err
	}
	s := r.GetScript()
	a.warnOfScript(s)
	switch {
	case a.json:
		// JSON of script add, script edit, script set.
		return a.printJSON(struct {
			scriptJSON
			// Outcome is `added`, `changed` or `unchanged`.
			Outcome string `json:"outcome"`
			DryRun  bool   `json:"dry_run"`
		}{scriptOf(s), r.GetOutcome(), req.GetDryRun()})
	case r.GetOutcome() == client.ScriptUnchanged:
		a.say("Nothing has changed: %s stays at version %d.", s.GetName(), s.GetVersion())
	case req.GetDryRun():
		a.say("Would save version %d of %s.", s.GetVersion(), s.GetName())
	default:
		a.say("Saved version %d of %s. To run it: %s run SELECTOR --library %[2]s", s.GetVersion(), s.GetName(), a.self())
	}
	return nil
}

func (a *app) warnOfScript(s *jobv1.LibraryScript) {
	if s.GetWarning() != "" {
		a.say("warning: %s: %s", cmp.Or(s.GetName(), "the script"), printable(s.GetWarning()))
	}
}

func newScriptAdd(a *app) *cobra.Command {
	req := &jobv1.PutScriptRequest{}
	var customer func() (*string, error)
	cmd := &cobra.Command{
		Use:   "add FILE [--name NAME]",
		Short: "Add a script, or its next version",
		Long: `Sign a file and put it into the library; - is standard input. If there is a script
of that name, the file becomes its next version. Only its owner and admins may do
that. Jobs that are signed already keep the text that they have.`,
		Example: "  warren script add tidy.sh\n  warren script show tidy@2 | warren script add - --name tidy",
		Args:    exactArgs("FILE"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
			if req.Customer, err = customer(); err != nil {
				return err
			}
			if req.File, req.Text, err = a.scriptFile(args[0]); err != nil {
				return err
			}
			req.Name = printable(req.GetName())
			return a.putScript(ctx, c, req)
		}),
	}
	customer = a.customerFlags(cmd)
	cmd.Flags().StringVar(&req.Name, "name", "", "name in the library (default: from the header, else from the file's name)")
	cmd.Flags().BoolVar(&req.TakeOver, "take-over", false, takeOverUsage)
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "check the file, save nothing")
	return cmd
}

func newScriptEdit(a *app) *cobra.Command {
	var takeOver bool
	var customer func() (*string, error)
	cmd := &cobra.Command{
		Use:   "edit NAME",
		Short: "Change a script in your editor",
		Long: `Open a script in $VISUAL or $EDITOR, and save the result as its next version. If
that fails, as when somebody else has saved a version meanwhile, your file is kept.`,
		Example:           "  warren script edit tidy",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(scriptNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			s, err := c.Scripts.Get(ctx, &jobv1.ScriptRequest{Name: args[0]})
			if err != nil {
				return err
			}
			// A refusal comes before the work of editing.
			req := &jobv1.PutScriptRequest{Name: s.GetName(), File: s.GetName() + s.GetExtension(), IfVersion: &s.UniqueRevision, TakeOver: takeOver}
			if req.Customer, err = customer(); err != nil {
				return err
			}
			req.Text = []byte("#!/bin/sh\n# " + client.ScriptLabel(s))
			req.DryRun = true
			if _, err := c.Scripts.Put(ctx, req); err != nil {
				return err
			}
			folder, err := os.MkdirTemp("", "warren-script-")
			if err != nil {
				return err
			}
			path := filepath.Join(folder, req.GetFile())
			if err = os.WriteFile(path, []byte(s.GetText()), 0o600); err == nil {
				err = a.editFile(ctx, path)
			}
			if err == nil {
				_, req.Text, err = a.scriptFile(path)
			}
			req.DryRun = false
			if err == nil {
				if err = a.putScript(ctx, c, req); err != nil {
					a.say("Your text is kept in %s.", path)
					return err
				}
			}
			_ = os.RemoveAll(folder)
			return err
		}),
	}
	customer = a.customerFlags(cmd)
	cmd.Flags().BoolVar(&takeOver, "take-over", false, takeOverUsage)
	return cmd
}

func (a *app) editFile(ctx context.Context, path string) error {
	editor := strings.TrimSpace(cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR")))
	if editor == "" && !a.interactive() {
		return fault.New(fault.Invalid, "there is no terminal for an editor").Try("warren script add FILE")
	}
	argv := []string{"sh", "-c", cmp.Or(editor, "vi") + ` "$1"`, "sh"} // as git reads the variable
	if runtime.GOOS == "windows" {
		argv = strings.Fields(cmp.Or(editor, "notepad"))
	}
	cmd := exec.CommandContext(ctx, argv[0], append(argv[1:], path)...)
	cmd.Stdin = a.in
	cmd.Stdout = a.err
	cmd.Stderr = a.err
	if err := cmd.Run(); err != nil {
		return fault.New(fault.Invalid, "the editor failed, so nothing was saved: %w", err).Try("again with another one in EDITOR")
	}
	return nil
}

func newScriptRemove(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:               "remove NAME",
		Short:             "Remove a script with all its versions",
		Long:              "Remove a script with all its versions. Jobs that are signed already go on.",
		Example:           "  warren script remove tidy",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(scriptNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			var found scriptJSON
			return a.removing(dry, func(dry bool) (string, error) {
				s, err := c.Scripts.Remove(ctx, &jobv1.RemoveScriptRequest{Name: args[0], DryRun: dry})
				if dry {
					found = scriptOf(s)
				}
				return fmt.Sprintf("%s's script %s with all its versions", s.GetAuthor(), s.GetName()), err
			}, func() any {
				// JSON of script remove.
				return struct {
					scriptJSON
					DryRun bool `json:"dry_run"`
				}{found, dry}
			})
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would be removed, remove nothing")
	return cmd
}
