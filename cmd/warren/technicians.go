package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type technicianJSON struct {
	Name    string `json:"name"`
	Key     string `json:"key"`
	Admin   bool   `json:"admin"`
	Node    string `json:"node"`
	Revoked bool   `json:"revoked"`
}

func newTechnicians(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "technicians",
		Short: "List the people who may work on machines",
		Long: `List the people who may work on machines, and the machine each works from. Add
somebody with warren invite --role technician.`,
		Example: "  warren technicians\n  warren invite --role technician",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Node.Technicians(ctx, &warrenv1.TechniciansRequest{})
			if err != nil {
				return err
			}
			out := []technicianJSON{}
			var rows [][]string
			for _, t := range r.GetTechnicians() {
				out = append(out, technicianJSON{Name: t.GetName(), Key: t.GetKey(), Admin: t.GetAdmin(), Node: t.GetNode(), Revoked: t.GetRevoked()})
				role, state := "technician", "active"
				if t.GetAdmin() {
					role = "admin"
				}
				if t.GetRevoked() {
					state = "revoked"
				}
				rows = append(rows, []string{t.GetName(), role, dash(t.GetNode()), state})
			}
			if a.json {
				return a.printJSON(out)
			}
			return a.table([]string{"NAME", "ROLE", "WORKS FROM", "STATE"}, rows)
		}),
	}
	cmd.AddCommand(newTechniciansGrant(a), newTechniciansRemove(a))
	return cmd
}

// offer asks whether a new technician gets the grant that lets them work, or says
// how to give it.
func (a *app) offer(ctx context.Context, c *client.Local, offer *warrenv1.GrantRequest) error {
	name := printable(offer.GetTechnician())
	a.say("%s has no access yet: no grant in the policy applies to them.", name)
	if !a.yes && a.interactive() && a.confirm("Let "+name+" open terminals and use screens on every machine, but not as root?") == nil {
		r, err := c.Policy.Grant(ctx, offer)
		if err != nil {
			return err
		}
		a.say("Granted (policy revision %d).", r.GetRevision())
		return nil
	}
	a.say("To give them access: %s technicians grant %s --on tag:TAG, or --on '*' for all machines", a.self(), name)
	return nil
}

func newTechniciansGrant(a *app) *cobra.Command {
	req := &warrenv1.GrantRequest{}
	cmd := &cobra.Command{
		Use:   "grant NAME",
		Short: "Give a technician access to machines",
		Long: `Give a technician access to machines by adding a grant to the policy in force.
Without --verb they may open terminals and use screens. The command shows the
grant and asks before it adds it.`,
		Example: "  warren technicians grant anna --on tag:office\n  warren technicians grant anna --on '*' --verb view --verb control",
		Args:    exactArgs("NAME"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if len(req.GetDst()) == 0 {
				return fault.New(fault.Invalid, "--on is missing: which machines may they use?").Try("--on tag:TAG, --on NAME, or --on '*' for all")
			}
			req.Technician = args[0]
			dry := req.GetDryRun()
			req.DryRun = true
			r, err := c.Policy.Grant(ctx, req)
			if err != nil {
				return err
			}
			held, notes := r.GetHeld(), grantNotes(ctx, c, req, r.GetText())
			a.notes(&warrenv1.ApplyPolicyResponse{Notes: notes})
			if !dry && !held {
				a.say("%s", r.GetText())
				if err := a.confirm("Add this grant to the policy?"); err != nil {
					return err
				}
				req.DryRun = false
				if r, err = c.Policy.Grant(ctx, req); err != nil {
					return err
				}
			}
			if a.json {
				return a.printJSON(struct {
					Grant    string   `json:"grant"`
					Revision uint64   `json:"revision"`
					DryRun   bool     `json:"dry_run"`
					Notes    []string `json:"notes"`
				}{r.GetText(), r.GetRevision(), dry, nonNil(notes)})
			}
			if held {
				a.say("The policy already has this grant (revision %d): %s", r.GetRevision(), r.GetText())
				return nil
			}
			if dry {
				a.say("Would add to the policy: %s", r.GetText())
				return nil
			}
			a.say("Granted (policy revision %d).", r.GetRevision())
			return nil
		}),
	}
	f := cmd.Flags()
	f.StringSliceVar(&req.Dst, "on", nil, "machine, tag:TAG or '*'; repeatable")
	f.StringSliceVar(&req.Verbs, "verb", nil, "shell, view, control, files, forward, run or ping; repeatable")
	f.StringSliceVar(&req.Users, "user", nil, "user on the machine (default: any except root); repeatable")
	f.BoolVar(&req.DryRun, "dry-run", false, "show the grant, change nothing")
	return cmd
}

// grantNotes says what of a grant may not be meant: what its defaults leave out, and
// what policy apply would note. It only advises, so an error is not worth a word.
func grantNotes(ctx context.Context, c *client.Local, req *warrenv1.GrantRequest, grant string) (notes []string) {
	alone, _ := c.Policy.Apply(ctx, &warrenv1.ApplyPolicyRequest{Policy: []byte(`{"grants": [` + grant + `]}`), DryRun: true})
	for _, note := range alone.GetNotes() {
		// Only notes on the grant have a place, such as "1:20: ".
		if place, text, _ := strings.Cut(note, ": "); strings.HasPrefix(place, "1:") {
			notes = append(notes, text)
		}
	}
	switch {
	case len(req.GetVerbs()) > 0:
	case len(req.GetUsers()) > 0:
		notes = append(notes, "this grant leaves out files, forward and run; choose the verbs with --verb")
	default:
		notes = append(notes, "this grant leaves out files, forward, run and the user root; choose the verbs with --verb and the users with --user")
	}
	return notes
}

func newTechniciansRemove(a *app) *cobra.Command {
	var reason string
	var dry bool
	cmd := &cobra.Command{
		Use:               "remove NAME",
		Short:             "Remove a technician for good",
		Example:           "  warren technicians remove anna --reason 'left the firm'",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completeArgs(technicians),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.revoke(cmd, &warrenv1.RevokeRequest{Target: args[0], Reason: reason, Technician: true}, dry)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "removed", "reason, recorded in the log that all members hold")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show who would be removed, change nothing")
	return cmd
}
