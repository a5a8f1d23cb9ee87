package main

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newPolicy(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "policy",
		Short: "Show and change who may do what",
		Long: `Show and change who may do what on which machine. The policy is one file: save
it with show, edit it, preview the effect with diff, and put it in force with
apply.`,
		Example: "  warren policy show > policy.hujson\n  warren policy diff policy.hujson\n  warren policy apply policy.hujson\n  warren policy explain anna kiosk-1 shell --user root",
		Args:    noArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(
		newPolicyShow(a), newPolicyCheck(a, "check"), newPolicyCheck(a, "test"), newPolicyDiff(a), newPolicyApply(a),
		newPolicyExplain(a), newPolicyHistory(a),
	)
	return cmd
}

func newPolicyShow(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "show",
		Short:   "Print the policy in force",
		Example: "  warren policy show",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Policy.Get(ctx, &warrenv1.GetPolicyRequest{})
			if err != nil {
				return err
			}
			if err := a.noteShown(ctx, c, "policy", "policy", r.GetRevision(), r.GetPolicy()); err != nil {
				return err
			}
			if a.json {
				// JSON of policy show.
				return a.printJSON(struct {
					Revision uint64 `json:"revision"`
					Author   string `json:"author"`
					Time     string `json:"time"`
					// Policy is the text.
					Policy string `json:"policy"`
					// Excerpt means that the text has only the grants that apply to you.
					Excerpt bool `json:"excerpt"`
				}{r.GetRevision(), r.GetAuthor(), stamp(millis(r.GetTime())), string(r.GetPolicy()), r.GetExcerpt()})
			}
			_, err = a.out.Write(r.GetPolicy())
			return err
		}),
	}
}

// newPolicyCheck is check and test: with a node running the file's own tests
// run against the mesh as it is; check does without one.
func newPolicyCheck(a *app, verb string) *cobra.Command {
	short := "Find mistakes in a policy file, and run its tests if a node runs"
	if verb == "test" {
		short = "Run the tests in a policy file against the mesh"
	}
	return &cobra.Command{
		Use:     verb + " FILE",
		Short:   short,
		Example: "  warren policy " + verb + " policy.hujson",
		Args:    exactArgs("FILE"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			text, err := readPolicy(a, args[0])
			if err != nil {
				return err
			}
			if err := client.CheckPolicy(text); err != nil {
				return named(args[0], err)
			}
			r, err := c.Policy.Apply(ctx, &warrenv1.ApplyPolicyRequest{Policy: text, DryRun: true})
			alone := fault.KindOf(err) == fault.Unavailable && fault.Of(err).Reason != "early" && verb == "check"
			if err != nil && !alone {
				return named(args[0], err)
			}
			a.notes(r)
			return a.policyResult(args[0], "is valid", r, alone)
		}),
	}
}

func newPolicyApply(a *app) *cobra.Command {
	var dry bool
	var revision uint64
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Put a policy file in force",
		Long: `Put a policy file in force on all machines. The command first checks and tests
the file and shows what it would newly allow and no longer allow. If there is a
terminal it asks before it changes anything, unless you give --yes.

It refuses a file that would undo somebody else's change, so start from what
show prints. To replace that change, give --if-revision.`,
		Example: "  warren policy apply policy.hujson\n  warren policy apply --if-revision 4 policy.hujson",
		Args:    exactArgs("FILE"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			text, err := readPolicy(a, args[0])
			if err != nil {
				return err
			}
			r, err := c.Policy.Apply(ctx, &warrenv1.ApplyPolicyRequest{Policy: text, IfRevision: revision, DryRun: true})
			if err != nil {
				return named(args[0], err)
			}
			diff, err := c.Meaning.Compare(ctx, &warrenv1.CompareRequest{Policy: text})
			if err != nil {
				return named(args[0], err)
			}
			if !a.json {
				a.printDiff(a.err, diff)
			}
			a.notes(r)
			saved, err := a.savedText(ctx, c, "policy", "policy")
			if err == nil && saved.who.GetAdmin() && revision == 0 && !diff.GetSameText() { // others are denied below
				err = refuseOvertakenPolicy(ctx, c, saved, args[0], text, diff.GetRevision())
			}
			if err != nil {
				return err
			}
			if !dry {
				if err := a.agree(ctx, c, diff); err != nil {
					return err
				}
				// What was shown is what is put in force, or nothing.
				r, err = c.Policy.Apply(ctx, &warrenv1.ApplyPolicyRequest{Policy: text, IfRevision: diff.GetRevision()})
				if err != nil {
					return named(args[0], err)
				}
				saved.applied(r.GetRevision(), args[0], text)
			}
			r.Notes = append(r.Notes, keyWarnings(diff)...) // for --json
			word := "is in force"
			if dry {
				word = "would be in force instead of the present policy"
			}
			return a.policyResult(args[0], word, r, false)
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would happen, change nothing")
	cmd.Flags().Uint64Var(&revision, "if-revision", 0, "only apply if the policy in force has this revision")
	return cmd
}

func refuseOvertakenPolicy(ctx context.Context, c *client.Local, saved savedText, file string, text []byte, inForce uint64) error {
	r, err := c.Meaning.History(ctx, &warrenv1.HistoryRequest{})
	if err != nil {
		return err
	}
	// The first policy is the default, which nobody wrote.
	changes := slices.DeleteFunc(r.GetRevisions(), func(p *warrenv1.PolicyRevision) bool { return p.GetRevision() == 1 })
	return saved.refuseOvertaken(file, text, mapped(changes, func(p *warrenv1.PolicyRevision) signedRevision {
		return signedRevision{p.GetRevision(), p.GetAuthors()}
	}), inForce)
}

// agree asks before a policy that changes what is allowed. Where nobody can be
// asked, whoever wrote the command has decided.
func (a *app) agree(ctx context.Context, c *client.Local, diff *warrenv1.CompareResponse) error {
	if len(diff.GetAllowed())+len(diff.GetDenied()) == 0 || !a.interactive() {
		return nil
	}
	return a.confirmAsAdmin(ctx, c, "Put this policy in force?")
}

// named puts the file's name before what is wrong in it.
func named(file string, err error) error {
	if fault.KindOf(err) != fault.Invalid {
		return err
	}
	f := fault.Of(err)
	out := fault.New(fault.Invalid, "%s: %w", file, err)
	switch {
	case f.Hint != "":
		return out.Try("%s", f.Hint)
	case file == "-":
		return out.Try("again after correcting that")
	}
	return out.Try("correct it, then warren policy check %s", file)
}

// notes says what may not be meant; in JSON it stands in the answer.
func (a *app) notes(r *warrenv1.ApplyPolicyResponse) {
	for _, n := range r.GetNotes() {
		if !a.json {
			a.say("note: %s", printable(n))
		}
	}
}

func (a *app) policyResult(file, word string, r *warrenv1.ApplyPolicyResponse, alone bool) error {
	if a.json {
		// JSON of policy check, policy test, policy apply.
		return a.printJSON(struct {
			OK       bool     `json:"ok"`
			Revision uint64   `json:"revision"`
			Notes    []string `json:"notes"`
			// Tested is false if `policy check` found no running node, and so could not run the file's tests.
			Tested bool `json:"tested"`
		}{true, r.GetRevision(), nonNil(r.GetNotes()), !alone})
	}
	if alone {
		a.say("%s has no mistakes. Its tests were not run, because they need a running node.", file)
		return nil
	}
	a.say("%s %s (revision %d).", file, word, r.GetRevision())
	return nil
}

// maxPolicy is what a policy file may have at most: it must fit into one
// command, with its signature.
const maxPolicy = 896 << 10

func readPolicy(a *app, file string) ([]byte, error) {
	content, err := a.readInput(file, maxPolicy)
	if err != nil {
		return nil, err
	}
	if len(content) > maxPolicy {
		return nil, fault.New(fault.Invalid, "policy file %s is larger than %s", file, size(maxPolicy)).Try("groups and tags instead of names")
	}
	return decodeFile(file, content)
}
