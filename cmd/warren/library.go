package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newScript(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "script",
		Short: "Keep scripts in the mesh's library",
		Long: `The library holds scripts that technicians can read and run. Each version is
signed by its author. A comment at the top of the file declares a description,
parameters and tests; the starter scripts show how.

A technician who sees only some customers is shown their own scripts, those of
these customers, and the shared ones.

SCRIPT is a name, or NAME@VERSION.`,
		Example: `  warren script list
  warren script add tidy.sh
  warren run tag:kiosk --library free-disk-space --param DAYS=30`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newScriptList(a), newScriptShow(a), newScriptHistory(a), newScriptAdd(a), newScriptEdit(a), newScriptSet(a),
		newScriptRemove(a), newScriptTest(a), newScriptImport(a))
	return cmd
}

// scriptRequest reads NAME or NAME@VERSION.
func scriptRequest(word string) (*jobv1.ScriptRequest, error) {
	name, digits, pinned := strings.Cut(word, "@")
	version, err := strconv.ParseUint(digits, 10, 63)
	if pinned && (err != nil || version == 0) {
		return nil, fault.New(fault.Invalid, "%.70q is not a script's name and version", word).Try("NAME, or NAME@3")
	}
	return &jobv1.ScriptRequest{Name: name, Version: version}, nil
}

func getScript(ctx context.Context, c *client.Local, word string) (*jobv1.LibraryScript, error) {
	req, err := scriptRequest(word)
	if err != nil {
		return nil, err
	}
	return c.Scripts.Get(ctx, req)
}

func scriptNames(ctx context.Context, c *client.Local) []string {
	r, _ := c.Scripts.List(ctx, &jobv1.ListScriptsRequest{})
	return mapped(r.GetScripts(), (*jobv1.LibraryScript).GetName)
}

// scriptOrigin says who has written what is about to run.
func scriptOrigin(s *jobv1.LibraryScript) string {
	if s.GetStarter() {
		return s.GetName() + " is a starter script, built into warren."
	}
	return fmt.Sprintf("Version %d of %s was written by %s (%s).", s.GetVersion(), s.GetName(), s.GetAuthor(), clock(millis(s.GetTime())))
}

type scriptJSON struct {
	Name    string `json:"name"`
	Version uint64 `json:"version"`
	Author  string `json:"author"`
	Saved   string `json:"saved"`
	// Starter marks a [starter script](scripts.md#starter-scripts), which has version 0 and no author.
	Starter bool `json:"starter"`
	Removed bool `json:"removed"`
	// Extension includes the dot, as in `.sh`.
	Extension string `json:"extension"`
	// System is `linux` or `windows`. It is empty for a script that is for both, and where it is unknown.
	System      string                `json:"system"`
	Description string                `json:"description"`
	User        string                `json:"user"`
	Parameters  []scriptParameterJSON `json:"parameters"`
	// Tests has the names of the script's tests.
	Tests []string `json:"tests"`
	// Problem says why this version cannot be run, and is empty if it can.
	Problem string `json:"problem"`
	// Customer is the code of [the customer that the script belongs to](scripts.md#scripts-of-one-customer),
	// `*` for a shared script, or empty.
	Customer string `json:"customer"`
}

type scriptParameterJSON struct {
	Name        string   `json:"name"`
	Description string   `json:"description"`
	Required    bool     `json:"required"`
	Default     string   `json:"default"`
	Choices     []string `json:"choices"`
	Secret      bool     `json:"secret"`
}

func scriptOf(s *jobv1.LibraryScript) scriptJSON {
	return scriptJSON{
		Name: s.GetName(), Version: s.GetVersion(), Author: s.GetAuthor(), Saved: stamp(millis(s.GetTime())), Starter: s.GetStarter(), Removed: s.GetRemoved(),
		Extension: s.GetExtension(), System: s.GetSystem(), Description: s.GetDescription(), User: s.GetUser(), Problem: s.GetProblem(),
		Customer: s.GetCustomer(), Tests: mapped(s.GetTests(), (*jobv1.ScriptTest).GetName),
		Parameters: mapped(s.GetParameters(), func(p *jobv1.ScriptParameter) scriptParameterJSON {
			return scriptParameterJSON{p.GetName(), p.GetDescription(), p.GetRequired(), p.GetDefaultValue(), nonNil(p.GetChoices()), p.GetSecret()}
		}),
	}
}

// printScripts lists scripts, or the versions of one.
func (a *app) printScripts(r *jobv1.ListScriptsResponse, author string) error {
	if r.GetWarning() != "" {
		a.say("warning: %s", printable(r.GetWarning()))
	}
	if a.json {
		// JSON of script list, script history.
		return a.printJSON(mapped(r.GetScripts(), scriptOf))
	}
	return writeLines(a.out, scriptTable(r.GetScripts(), author, columns(a.out)))
}

// scriptTable has at most so many columns if not 0. People copy names from it, so it
// leaves out the times rather than break a name.
func scriptTable(scripts []*jobv1.LibraryScript, author string, columns int) []string {
	const (
		name  = 0
		saved = 3
		gap   = 2
	)
	rows := append([][]string{{"NAME", "VERSION", author, "SAVED", "SYSTEM", "DESCRIPTION"}}, mapped(scripts, func(s *jobv1.LibraryScript) []string {
		about := dash(s.GetDescription())
		system := dash(s.GetSystem())
		switch {
		case s.GetStarter():
			return []string{s.GetName(), "-", "(starter)", "-", system, about}
		case s.GetRemoved():
			about = "(removed)"
		case s.GetProblem() != "":
			about = "(cannot be run: " + s.GetProblem() + ")"
		}
		return []string{s.GetName(), strconv.FormatUint(s.GetVersion(), 10), s.GetAuthor(), clock(millis(s.GetTime())), system, about}
	})...)
	rows = withCustomers(rows, mapped(scripts, (*jobv1.LibraryScript).GetCustomer))
	if fit(rows, columns, gap)[name] < fit(rows, 0, gap)[name] {
		dropColumn(rows, saved)
	}
	return layOut(rows, columns)
}

func newScriptList(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the scripts",
		Long:    "List the scripts. While no controller answers, only the starter scripts are listed.",
		Example: "  warren script list",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Scripts.List(ctx, &jobv1.ListScriptsRequest{})
			if err != nil {
				return err
			}
			return a.printScripts(r, "OWNER")
		}),
	}
}

func newScriptHistory(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "history NAME",
		Short:             "List the last 20 versions of a script",
		Example:           "  warren script history tidy\n  diff <(warren script show tidy@2) <(warren script show tidy@3)",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(scriptNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			r, err := c.Scripts.History(ctx, &jobv1.ScriptRequest{Name: args[0]})
			if err != nil {
				return err
			}
			return a.printScripts(r, "AUTHOR")
		}),
	}
}

func newScriptShow(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "show SCRIPT",
		Short:             "Print a script, and say who wrote it",
		Example:           "  warren script show tidy@2\n  warren script show free-disk-space > my-cleanup.sh",
		Args:              exactArgs("SCRIPT"),
		ValidArgsFunction: a.completing(scriptNames),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			s, err := getScript(ctx, c, args[0])
			if err != nil {
				return err
			}
			if a.json {
				// JSON of script show.
				return a.printJSON(struct {
					scriptJSON
					Text string `json:"text"`
				}{scriptOf(s), s.GetText()})
			}
			a.say("%s", scriptOrigin(s))
			text := s.GetText()
			if s.GetProblem() != "" { // it may be one of control characters
				a.say("warning: it cannot be run: %s", printable(s.GetProblem()))
				var shown []byte
				for line := range strings.Lines(text) {
					shown = appendLine(shown, "", []byte(line))
				}
				text = string(shown)
			}
			_, err = io.WriteString(a.out, text)
			return err
		}),
	}
}
