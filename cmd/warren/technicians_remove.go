package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	customerv1 "warren/api/warren/customer/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// standingWait bounds the question what stops without a technician: a revocation needs no
// controller, and must not wait for one.
const standingWait = 5 * time.Second

type standingJSON struct {
	endedItemJSON
	// TakenOver means that the item was taken over, or for a ticket that it was freed.
	TakenOver bool `json:"taken_over"`
}

// leavingJSON is what the revocation of a technician adds to revokedJSON.
type leavingJSON struct {
	// Standing lists what stops without the technician. An item's `kind` is `ticket`, or as in
	// [customers offboard](#customers-offboard). Its `note` is empty or one of these:
	// - `wider`: an admin's signature makes it count for all that it matches.
	// - `secrets`: it cannot be signed anew without its secrets.
	// - `approval`: it needs a second admin.
	// - `link`: the technician knows the invite's secret.
	// - `managed`: it stays after they have left, as an acceptance or a manager's work does.
	// - `pollers`: no new poller takes it.
	// - `assigned`: it is a ticket that is assigned to them.
	Standing []standingJSON `json:"standing,omitempty"`
	knownSecretsJSON
}

func leavingOf(all *customerv1.Offboarding, known knownSecretsJSON) leavingJSON {
	out := leavingJSON{knownSecretsJSON: known}
	items := slices.Concat(workIn(all), all.GetLeft(), itemsOfKind(all, "ticket"))
	for i, one := range endedItemsJSON(items) {
		out.Standing = append(out.Standing, standingJSON{one, items[i].GetTaken()})
	}
	return out
}

// technicianRemoval is one call of technicians remove.
type technicianRemoval struct {
	*app
	reason        string
	dry, takeOver bool
	keepMachine   bool
	known         knownSecretsJSON
}

func newTechniciansRemove(a *app) *cobra.Command {
	r := &technicianRemoval{app: a}
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a technician for good",
		Long: `Revoke a technician's key and the machine that they work from, take their name
out of the policy, and free their tickets. The machine stays if it is a
controller, a gateway or a store for backups, or with --keep-machine.

Their standing jobs, checks, remediations, maintenance windows, report
schedules, backup plans and stores stop, and no new poller takes their sources
and SNMP profiles. The command lists them, and offers to sign them again as
yours. With --yes it does that only if --take-over is given too. You can also
run it with --take-over after they have been removed. If somebody has replaced
them since, give the key from warren technicians --json in place of NAME.

It also lists the secrets that they could read, until each password is changed.
Use --dry-run first: it names the secrets that nobody can open without them.`,
		Example:           "  warren technicians remove anna --dry-run\n  warren technicians remove anna --take-over --reason 'left the firm'",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completeArgs(technicians),
		RunE:              a.asking(r.run),
	}
	cmd.Flags().StringVar(&r.reason, "reason", "removed", "reason, recorded in the log that all members hold")
	cmd.Flags().BoolVar(&r.dry, "dry-run", false, "show who would be removed and what would stop, change nothing")
	cmd.Flags().BoolVar(&r.takeOver, "take-over", false, "sign their jobs, checks, windows, schedules and sources again as yours")
	cmd.Flags().BoolVar(&r.keepMachine, "keep-machine", false, "leave the machine that they work from in the mesh")
	return cmd
}

func standing(ctx context.Context, c *client.Local, name string) (*customerv1.Offboarding, error) {
	ctx, cancel := context.WithTimeout(ctx, standingWait)
	defer cancel()
	return c.Offboarding.HandOver(ctx, &customerv1.HandOverRequest{Technician: name, DryRun: true})
}

// workIn are the items that can be taken over.
func workIn(all *customerv1.Offboarding) []*endedItem {
	return slices.DeleteFunc(slices.Clone(all.GetItems()), func(it *endedItem) bool { return it.GetKind() == "policy" || it.GetKind() == "ticket" })
}

func itemsOfKind(all *customerv1.Offboarding, kind string) []*endedItem {
	return slices.DeleteFunc(slices.Clone(all.GetItems()), func(it *endedItem) bool { return it.GetKind() != kind })
}

func (r *technicianRemoval) run(ctx context.Context, c *client.Local, args []string) error {
	req := &warrenv1.RevokeRequest{Target: args[0], Reason: r.reason, Technician: true, KeepMachine: r.keepMachine, DryRun: true}
	who, gone := c.Node.Revoke(ctx, req)
	if kind := fault.KindOf(gone); gone != nil && kind != fault.Conflict && kind != fault.NotFound {
		return gone
	}
	all, unknown := standing(ctx, c, args[0])
	work := workIn(all)
	offered := len(work) > 0 && !r.dry && !r.yes && r.interactive()
	r.known = r.saySecretsKnownTo(ctx, c, cmp.Or(who.GetName(), args[0]))
	if gone != nil { // of one who is revoked already, something may be left to do
		leavesWork := len(work) == 0 || !r.takeOver && !offered && !r.dry
		skipsSecrets := len(r.known.Secrets) == 0 || !r.dry
		if len(work) == len(all.GetItems()) && leavesWork && skipsSecrets {
			return gone
		}
		who = &warrenv1.RevokeResponse{Kind: "technician", Name: cmp.Or(all.GetName(), args[0]), Id: all.GetCode()}
		for _, it := range itemsOfKind(all, "policy") {
			who.Changed = it.GetTargets()
		}
	}
	if unknown != nil && r.takeOver {
		return unknown
	}
	name := printable(who.GetName())
	r.sayWhatOutlasts(who)
	if takesMachine(who) {
		r.sayOnlyPoller(ctx, c, who.GetMachine().GetName())
	}
	r.sayStanding(name, all, unknown)
	if len(itemsOfKind(all, "ticket")) > 0 {
		r.say("Their tickets are freed for others to take.")
	}
	if edits := itemsOfKind(all, "policy"); len(edits) > 0 && edits[0].GetNote() != "unsettled" {
		r.say("The name %s is taken out of the policy.", name)
	}
	if r.takeOver && len(work) > 0 {
		r.say("With --take-over you sign %s anew, which keeps that work going.", count(uint64(len(work)), "item"))
	}
	if r.dry {
		return r.finish(who, all)
	}
	if offered && !r.takeOver {
		r.takeOver = r.confirm("Take these over, and sign them as yours?") == nil
	}
	if err := r.confirm("Remove technician " + name + andMachine(who) + " for good?"); err != nil {
		return err
	}
	if gone == nil {
		var err error
		if who, err = r.revokeAsPreviewed(ctx, c, req, who); err != nil {
			return err
		}
	}
	if unknown != nil || who.GetOutcome() == "spreading" {
		r.say("Once a controller answers, finish with: %s technicians remove %s", r.self(), name)
		return r.finish(who, all)
	}
	return r.handOver(ctx, c, args[0], who, work)
}

// handOver follows the revocation. It ends with an error if anything that was asked for has failed.
func (r *technicianRemoval) handOver(ctx context.Context, c *client.Local, nameOrKey string, who *warrenv1.RevokeResponse, work []*endedItem) error {
	req, name := &customerv1.HandOverRequest{Technician: nameOrKey}, printable(nameOrKey)
	if r.takeOver {
		req.Take = mapped(work, (*endedItem).GetId)
	}
	done, err := c.Offboarding.HandOver(ctx, req)
	if err != nil {
		return fault.Of(err).Try("warren technicians remove %s again; the key is revoked already", name)
	}
	var failed, stopped uint64
	for _, it := range done.GetItems() {
		what := it.GetKind() + " " + printable(it.GetName())
		switch {
		case it.GetError() != "":
			failed++
			r.say("Left as it was: %s: %s", what, printable(it.GetError()))
		case !it.GetTaken():
			stopped++
		case it.GetNote() == "approval":
			r.say("Took over %s. It waits for the approval of another admin.", what)
		case it.GetKind() == "ticket":
			r.say("Freed %s.", what)
		case it.GetKind() != "policy":
			r.say("Took over %s.", what)
		}
	}
	if stopped > 0 {
		r.say("Stopped and not taken over: %s. To sign them as yours: %s technicians remove %s --take-over", count(stopped, "item"), r.self(), name)
	}
	if err := r.finish(who, done); err != nil || failed == 0 {
		return err
	}
	return fault.New(fault.Conflict, "%s is revoked, but %s could not be changed", name, count(failed, "item")).Try("warren technicians remove %s --take-over", name)
}

func (r *technicianRemoval) finish(who *warrenv1.RevokeResponse, all *customerv1.Offboarding) error {
	if !r.json {
		r.sayRevoked(who, r.dry)
		return nil
	}
	// JSON of technicians remove.
	return r.printJSON(newRevokedJSON(who, r.dry, leavingOf(all, r.known)))
}

// sayStanding lists what stops without a technician, or why that is not known.
func (a *app) sayStanding(name string, all *customerv1.Offboarding, unknown error) {
	if unknown != nil {
		a.say("It is not known which jobs, checks and windows stop without %s: %s", name, printable(fault.Of(unknown).Message))
	}
	notes := map[string]string{
		"wider":    "as yours it covers all that it matches, also where they had no access",
		"secrets":  "has secrets, so it has to be created anew",
		"approval": "may need another admin's approval again: warren job approve NAME",
		"link":     "cannot be taken over; make a new one with warren invite",
		"pollers":  "its pollers go on, but no new poller takes it",
	}
	var stopping []*endedItem
	var staying [][]string
	for _, it := range append(workIn(all), all.GetLeft()...) {
		if it.GetNote() == "managed" {
			staying = append(staying, []string{it.GetKind(), it.GetName(), it.GetDetail()})
		} else {
			stopping = append(stopping, it)
		}
	}
	if len(staying) > 0 {
		a.say("These stay when %s has left. Check that none is their own, and that each is still wanted:", name)
		a.sayEach(layOut(staying, 0))
	}
	rows := mapped(stopping, func(it *endedItem) []string {
		detail := it.GetDetail()
		if it.GetUser() != "" {
			detail += ", as " + it.GetUser() + " on " + some(it.GetTargets(), 0)
		}
		return []string{it.GetKind(), it.GetName(), detail, notes[it.GetNote()]}
	})
	if len(rows) > 0 {
		a.say("These stop without %s:", name)
		a.sayEach(layOut(rows, 0))
	}
	a.sayMuted(workIn(all))

	if tickets := itemsOfKind(all, "ticket"); len(tickets) > 0 {
		a.say("These tickets are assigned to %s:", name)
		a.sayEach(layOut(mapped(tickets, func(it *endedItem) []string { return []string{it.GetName(), it.GetDetail()} }), 0))
	}
}

// sayWhatStops warns whoever revokes a technician in another way than by technicians remove. group
// names all who are revoked together.
func (a *app) sayWhatStops(ctx context.Context, c *client.Local, technician string, group ...string) leavingJSON {
	all, unknown := standing(ctx, c, technician)
	name := printable(technician)
	a.sayStanding(name, all, unknown)
	if len(workIn(all)) > 0 {
		a.say("To sign them anew as yours: %s technicians remove %s --take-over", a.self(), name)
	}
	if len(itemsOfKind(all, "ticket")) > 0 {
		a.say("To free their tickets: %s technicians remove %s", a.self(), name)
	}
	known := a.saySecretsKnownTo(ctx, c, technician, group...)
	if p, err := c.Policy.Get(ctx, &warrenv1.GetPolicyRequest{}); err == nil && (len(itemsOfKind(all, "policy")) > 0 || client.NamesTechnician(p.GetPolicy(), technician)) {
		a.say("The policy still names %s. That gives nobody access, unless an approval hands it over: %s approve NEW --replaces %[1]s. To take the name out: %[2]s technicians remove %[1]s", name, a.self())
	}

	return leavingOf(all, known)
}
