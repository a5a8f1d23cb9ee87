package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
)

type changeJSON struct {
	Who []string `json:"who"`
	// Verbs, with `users`, is filled for a change of verbs, and `ip` for a change of packets. No change has
	// both.
	Verbs []string `json:"verbs"`
	// Users may have `*`, which stands for any user but root and those in `except`.
	Users  []string `json:"users"`
	Except []string `json:"except"`
	IP     []string `json:"ip"`
	On     []string `json:"on"`
	// Later means that `who` and `on` are selectors, which stand for members that join or change later.
	Later bool `json:"later"`
	// From and `until` bound the period in which the policies differ. An empty `from` is now, and an empty
	// `until` is for ever.
	From  string `json:"from"`
	Until string `json:"until"`
}

type diffJSON struct {
	// Revision is that of the policy in force.
	Revision uint64 `json:"revision"`
	SameText bool   `json:"same_text"`
	Widens   bool   `json:"widens"`
	Narrows  bool   `json:"narrows"`
	// Allowed has what the file newly allows, and `denied` what it no longer allows, in the same format.
	Allowed []changeJSON `json:"allowed"`
	Denied  []changeJSON `json:"denied"`
	// Keys has a sentence for each machine whose [keys](policy.md#machines-that-hold-keys) the file hands
	// over.
	Keys []string `json:"keys,omitempty"`
}

func newPolicyDiff(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "diff FILE",
		Short: "Preview what a policy file would allow and deny",
		Long: `Preview what a policy file would newly allow and no longer allow. The command
does not compare texts: it evaluates both policies for every technician,
machine, verb, user and port, and for members who join or change later.

Next: put the file in force with warren policy apply.`,
		Example: "  warren policy diff policy.hujson",
		Args:    exactArgs("FILE"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			text, err := readPolicy(a, args[0])
			if err != nil {
				return err
			}
			r, err := c.Meaning.Compare(ctx, &warrenv1.CompareRequest{Policy: text})
			if err != nil {
				return named(args[0], err)
			}
			if !a.json {
				a.printDiff(a.out, r)
				// What the file's own tests refuse is for check to tell.
				if r, err := c.Policy.Apply(ctx, &warrenv1.ApplyPolicyRequest{Policy: text, DryRun: true}); err == nil {
					a.notes(r)
				}
				return nil
			}
			// JSON of policy diff.
			return a.printJSON(diffJSON{
				Revision: r.GetRevision(), SameText: r.GetSameText(),
				Widens: len(r.GetAllowed()) > 0, Narrows: len(r.GetDenied()) > 0,
				Allowed: changesOf(r.GetAllowed()), Denied: changesOf(r.GetDenied()), Keys: keyWarnings(r),
			})
		}),
	}
}

func changesOf(list []*warrenv1.RightChange) []changeJSON {
	out := []changeJSON{}
	for _, c := range list {
		out = append(out, changeJSON{
			Who: nonNil(c.GetWho()), Verbs: nonNil(c.GetVerbs()), Users: nonNil(c.GetUsers()), Except: nonNil(c.GetExcept()),
			IP: nonNil(c.GetIp()), On: nonNil(c.GetOn()), Later: c.GetLater(),
			From: stamp(millis(c.GetFrom())), Until: stamp(millis(c.GetUntil())),
		})
	}
	return out
}

// printDiff shows what changes to people; w is standard output where that is
// what was asked for.
func (a *app) printDiff(w io.Writer, r *warrenv1.CompareResponse) {
	switch {
	case r.GetSameText():
		fmt.Fprintf(w, "no change: this is the policy in force (revision %d)\n", r.GetRevision())
		return
	case len(r.GetAllowed())+len(r.GetDenied()) == 0:
		fmt.Fprintf(w, "no change in what is allowed: only the text differs from revision %d\n", r.GetRevision())
		return
	}
	fmt.Fprintf(w, "Changes compared with revision %d\n", r.GetRevision())
	section := func(heading, sign string, list []*warrenv1.RightChange, later bool) {
		var rows [][]string
		for _, c := range list {
			all := r.GetDevices()
			if strings.HasPrefix(rightOf(c), "register:") { // it is about no machine
				all = 0
			}
			if c.GetLater() == later {
				rows = append(rows, []string{"  " + sign + " " + some(c.GetWho(), all), rightOf(c), "on " + some(c.GetOn(), all) + periodWords(c)})
			}
		}
		if len(rows) > 0 {
			fmt.Fprintf(w, "\n%s\n", heading)
			_ = writeLines(w, layOut(rows, columns(w)))
		}
	}
	section("newly allowed:", "+", r.GetAllowed(), false)
	section("no longer allowed:", "-", r.GetDenied(), false)
	section("newly allowed if members join or change later:", "+", r.GetAllowed(), true)
	section("no longer allowed if members join or change later:", "-", r.GetDenied(), true)
	if warnings := keyWarnings(r); len(warnings) > 0 {
		fmt.Fprintf(w, "\nkeys:\n  ! %s\n", strings.Join(warnings, "\n  ! "))
	}
	fmt.Fprintln(w)
}

// keyWarnings says whose keys a new policy hands over.
func keyWarnings(r *warrenv1.CompareResponse) (out []string) {
	for _, keys := range r.GetKeys() {
		out = append(out, keys.GetText())
	}
	return out
}

// periodWords continues a line with the period of a change, where it has one.
func periodWords(c *warrenv1.RightChange) (words string) {
	const layout = "2006-01-02 15:04 MST"
	if c.GetFrom() != 0 {
		words += " from " + millis(c.GetFrom()).Local().Format(layout)
	}
	if c.GetUntil() != 0 {
		words += " until " + millis(c.GetUntil()).Local().Format(layout)
	}
	return words
}

// some shortens a list that nobody would read to its end.
func some(names []string, all uint32) string {
	const most = 5
	resource := func(name string) bool { return strings.ContainsAny(name, ".(") } // a route, host or exit
	switch {
	case len(names) > 2 && len(names) == int(all) && !slices.ContainsFunc(names, resource):
		return "every machine"
	case len(names) > most+1:
		return printable(fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most))
	}
	return printable(strings.Join(names, ", "))
}

func rightOf(c *warrenv1.RightChange) string {
	if len(c.GetIp()) > 0 {
		return strings.Join(c.GetIp(), ", ")
	}
	out := strings.Join(c.GetVerbs(), ", ")
	users := c.GetUsers()
	if slices.Contains(users, "*") { // beside it are only users that it does not cover
		anybody := "any user but root"
		if slices.Contains(users, "root") {
			anybody = "any user, root too"
		}
		users = append(slices.DeleteFunc(slices.Clone(users), func(u string) bool { return u == "*" || u == "root" }), anybody)
	}
	if len(users) > 0 {
		out += " as " + strings.Join(users, ", ")
	}
	if len(c.GetExcept()) > 0 {
		out += ", except " + strings.Join(c.GetExcept(), ", ")
	}
	return printable(out)
}
