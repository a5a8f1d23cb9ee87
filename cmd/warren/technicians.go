package main

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type technicianJSON struct {
	Name  string `json:"name"`
	Key   string `json:"key"`
	Admin bool   `json:"admin"`
	// Node is the name of the machine that they work from.
	Node    string `json:"node"`
	Revoked bool   `json:"revoked"`
	// Until is when their access ends by itself.
	Until string `json:"until"`
	// Passphrase is `set`, `none` or `unknown`. Only admins are told, and only while a controller answers.
	Passphrase string `json:"passphrase"`
	// Manages lists their [mandates](managers.md).
	Manages []mandateJSON `json:"manages"`
	// ServiceAccount marks [software](automation.md), which reads and proposes.
	ServiceAccount bool `json:"service_account"`
}

func newTechnicians(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "technicians",
		Short: "List the people who may work on machines",
		Long: `List the people who may work on machines, and the machine each works from. Add
somebody with warren invite --role technician.

Admins also see whose key has a passphrase. That is each person's own signed
word: nobody can check it from another machine.`,
		Example: "  warren technicians\n  warren invite --role technician",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Node.Technicians(ctx, &warrenv1.TechniciansRequest{})
			if err != nil {
				return err
			}
			out := []technicianJSON{}
			var rows [][]string
			passphrase, shown := a.passphrases(ctx, c)
			for _, t := range r.GetTechnicians() {
				until := seconds(t.GetUntil())
				out = append(out, technicianJSON{
					Name: t.GetName(), Key: t.GetKey(), Admin: t.GetAdmin(), Node: t.GetNode(), Revoked: t.GetRevoked(),
					Until: stamp(until), Passphrase: passphrase(t), Manages: nonNil(mapped(t.GetMandates(), mandateOf)),
					ServiceAccount: t.GetServiceAccount(),
				})
				role := "technician"
				state := "active"
				if t.GetAdmin() {
					role = "admin"
				} else if len(t.GetMandates()) > 0 {
					role = "manager"
				} else if t.GetServiceAccount() {
					role = "service account"
				}
				switch {
				case t.GetRevoked():
					state = "revoked"
				case until.After(time.Now()):
					state = "until " + clock(until)
				case !until.IsZero():
					state = "expired " + clock(until)
				}
				row := []string{t.GetName(), role, dash(t.GetNode()), state}
				if shown {
					row = append(row, passphrase(t))
				}
				rows = append(rows, row)
			}
			if a.json {
				// JSON of technicians.
				return a.printJSON(out)
			}
			head := []string{"NAME", "ROLE", "WORKS FROM", "STATE"}
			if shown {
				head = append(head, "PASSPHRASE")
			}
			defer a.sayMandates(r.GetTechnicians())
			return a.table(head, rows)
		}),
	}
	cmd.AddCommand(newTechniciansGrant(a), newTechniciansRemove(a), newTechniciansPassphrase(a), newTechniciansRecover(a), newTechniciansReplaceRecoveryKey(a))
	return cmd
}

// sayHowToGrant tells how a new technician gets access. customer is that of their invite, or empty.
func (a *app) sayHowToGrant(name, customer string) {
	name = printable(name)
	code := cmp.Or(client.CustomerCode(customer), "CODE")
	a.say("%s has no access yet: no grant in the policy applies to them.", name)
	a.say("To choose their machines: %s technicians grant %s --on customer:%s, or --on tag:TAG, or --on MACHINE", a.self(), name, code)
}

func newTechniciansGrant(a *app) *cobra.Command {
	req := &warrenv1.GrantRequest{}
	var from, until string
	var mandate mandateFlags
	cmd := &cobra.Command{
		Use:   "grant NAME",
		Short: "Give a technician access to machines",
		Long: `Give a technician access to machines by adding a grant to the policy in force.
Without --verb they may open terminals and use screens. The command shows the
grant and asks before it adds it.

With --register they may read or write the register of the customers in --on,
or with --on '*' all of it. That alone opens no machine.

With --monitor read they see the machines, alerts, patches, backups, tickets and
jobs of the customers in --on, and can propose jobs, but change nothing.
--monitor write adds tickets, acknowledgements, and silences of up to a day.

With --manage they become the manager of one customer, and the policy stays as
it is. A manager approves, tags, renames and removes that customer's devices,
adds its sources, sets its thresholds and mail receivers, and reads its part of
the audit log. They may assign only the tags and sites that you list here, which
replace those of an earlier --manage.

A TIME is a length such as 4h or 7d, a date, which is its midnight, or a time
such as '2026-11-01 18:00', both in this machine's time zone. At the end open
sessions are closed.`,
		Example:           "  warren technicians grant anna --on tag:office\n  warren technicians grant anna --on customer:acme --until 7d\n  warren technicians grant anna --on '*' --verb view --verb control\n  warren technicians grant anna --on customer:acme --register write\n  warren technicians grant auditor --on customer:acme --monitor read\n  warren technicians grant jo --on customer:acme --manage --tag desk --site Lyon",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completeArgs(technicians),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			req.Technician = args[0]
			if mandate.given() {
				return a.setMandate(ctx, c, &mandate, req)
			}
			if len(req.GetDst()) == 0 {
				return fault.New(fault.Invalid, "--on is missing: which machines may they use?").Try("--on tag:TAG, --on customer:CODE, --on NAME, or --on '*' for all")
			}
			if err := setPeriod(req, from, until, time.Now()); err != nil {
				return err
			}
			dry := req.GetDryRun()
			req.DryRun = true
			r, err := c.Policy.Grant(ctx, req)
			if err != nil {
				return err
			}
			held := r.GetHeld()
			notes := append(r.GetNotes(), grantNotes(ctx, c, req, r.GetText())...)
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
				// JSON of technicians grant.
				return a.printJSON(struct {
					// Grant is the grant's text in the policy.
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
	f.StringSliceVar(&req.Dst, "on", nil, "machine, tag:TAG, customer:CODE, site:NAME or '*'; repeatable")
	f.StringVar(&from, "from", "", "TIME at which it begins (default: now)")
	f.StringVar(&until, "until", "", "TIME at which it ends; a length counts from its beginning (default: never)")
	f.StringSliceVar(&req.Verbs, "verb", nil, "shell, view, control, files, forward, run or ping; repeatable")
	f.StringSliceVar(&req.Users, "user", nil, "user on the machine (default: any except root); repeatable")
	f.StringVar(&req.Register, "register", "", "read or write: access to the register")
	f.StringVar(&req.Monitor, "monitor", "", "read or write: access to the monitoring, without any session or job")
	a.completeFlag(cmd, "monitor", oneOf("read", "write"))
	f.BoolVar(&req.DryRun, "dry-run", false, "show the grant, change nothing")
	mandate.addTo(a, cmd)
	// The only error is a flag that is not there.
	_ = cmd.RegisterFlagCompletionFunc("register", cobra.FixedCompletions([]string{"read", "write"}, cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("on", func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		return append(both(devices, after("tag:", tags))(a.names(cmd.Context())), a.customerSelectors(cmd)...), cobra.ShellCompDirectiveNoFileComp
	})
	return cmd
}

// setPeriod reads --from and --until into req.
func setPeriod(req *warrenv1.GrantRequest, from, until string, now time.Time) error {
	for _, flag := range []struct {
		name, text string
		into       *int64
	}{{"from", from, &req.From}, {"until", until, &req.Until}} {
		if flag.text == "" {
			continue
		}
		t, _, ok := momentOf(flag.text, now)
		if !ok {
			return badFlag(flag.name, flag.text, "a time").Try("--%[1]s 4h, or --%[1]s %[2]s", flag.name, now.AddDate(0, 0, 7).Format(time.DateOnly))
		}
		*flag.into, now = max(1, t.UnixMilli()), t
	}
	return nil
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
	case len(req.GetVerbs()) > 0, req.GetRegister()+req.GetMonitor() != "" && len(req.GetUsers()) == 0:
	case len(req.GetUsers()) > 0:
		notes = append(notes, "this grant leaves out files, forward and run; choose the verbs with --verb")
	default:
		notes = append(notes, "this grant leaves out files, forward, run and the user root; choose the verbs with --verb and the users with --user")
	}
	return notes
}
