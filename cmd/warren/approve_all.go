package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// approvalBatch is how many machines are approved between two lines of progress.
const approvalBatch = 50

// bulkApproval holds the flags of approve --all.
type bulkApproval struct {
	all, dry         bool
	customer, invite string
}

func (b *bulkApproval) addTo(a *app, cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&b.all, "all", false, "approve all waiting devices, without comparing their words")
	f.StringVar(&b.customer, "customer", "", "with --all: only those of the customer with this code")
	f.StringVar(&b.invite, "invite", "", "with --all: only those that came with this invite")
	f.BoolVar(&b.dry, "dry-run", false, "with --all, --replaces or --request: show it, change nothing")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag exists
}

func (b *bulkApproval) checkArgs(cmd *cobra.Command, args []string) error {
	flags := cmd.Flags()
	replaces, _ := flags.GetString("replaces") // the flag exists
	switch {
	case flags.Changed("replaces") && (replaces == "" || b.all || flags.Changed("for")):
		return fault.New(fault.Invalid, "--replaces needs one machine, and takes neither --all nor --for").Try("warren approve NEW --replaces OLD")
	case !b.all && (flags.Changed("customer") || flags.Changed("invite") || b.dry && replaces == ""):
		return fault.New(fault.Invalid, "--customer, --invite and --dry-run go with --all, and --dry-run also with --replaces").Try("warren approve --all --dry-run")
	case !b.all:
		return exactArgs("ID")(cmd, args)
	case len(args) > 0 || flags.Changed("for"):
		return fault.New(fault.Invalid, "--all takes neither a machine nor --for").Try("--customer or --invite, to approve fewer")
	case flags.Changed("customer") && strings.TrimSpace(b.customer) == "", flags.Changed("invite") && b.invite == "":
		return fault.New(fault.Invalid, "--customer or --invite is empty").Try("a value, or leave the flag out to approve all")
	}
	return nil
}

func (b *bulkApproval) selects(p *warrenv1.PendingClaim) bool {
	return (b.customer == "" || strings.EqualFold(b.customer, p.GetCustomer())) && strings.HasPrefix(p.GetInvite(), strings.ToLower(b.invite))
}

type bulkMachineJSON struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Reason string `json:"reason,omitempty"`
}

type approvedAllJSON struct {
	DryRun   bool              `json:"dry_run"`
	Approved []bulkMachineJSON `json:"approved"`
	// Failed has a `reason` for each machine, which the other lists lack.
	Failed []bulkMachineJSON `json:"failed"`
	// Left has the machines that need an approval of their own.
	Left []bulkMachineJSON `json:"left"`
}

// checkKnown refuses a customer or an invite that nobody can be waiting for, such as a mistyped one.
func (b *bulkApproval) checkKnown(ctx context.Context, c *client.Local) error {
	r, err := c.Invites.List(ctx, &warrenv1.ListInvitesRequest{})
	if err != nil {
		return err
	}
	ofCustomer := func(i *warrenv1.InviteInfo) bool { return strings.EqualFold(b.customer, i.GetCustomer()) }
	if b.customer != "" && !slices.ContainsFunc(r.GetInvites(), ofCustomer) {
		return fault.New(fault.NotFound, "no invite is for the customer %.70q", b.customer).Try("warren invites")
	}
	named := func(i *warrenv1.InviteInfo) bool { return strings.HasPrefix(i.GetId(), strings.ToLower(b.invite)) }
	if b.invite != "" && !slices.ContainsFunc(r.GetInvites(), named) {
		return fault.New(fault.NotFound, "there is no invite %.70q", b.invite).Try("warren invites")
	}
	return nil
}

// approveAll lists the plain devices that wait, asks, and approves exactly those.
func (a *app) approveAll(ctx context.Context, c *client.Local, b bulkApproval) error {
	r, err := c.Invites.Pending(ctx, &warrenv1.PendingRequest{})
	if err != nil {
		return err
	}
	out := approvedAllJSON{DryRun: b.dry, Approved: []bulkMachineJSON{}, Failed: []bulkMachineJSON{}, Left: []bulkMachineJSON{}}
	var plain []*warrenv1.PendingClaim
	for _, p := range r.GetPending() {
		switch {
		case !b.selects(p):
		case p.GetPlain():
			plain = append(plain, p)
		default:
			out.Left = append(out.Left, bulkMachineJSON{ID: p.GetId(), Name: p.GetName()})
		}
	}
	if len(plain)+len(out.Left) == 0 {
		if err := b.checkKnown(ctx, c); err != nil {
			return err
		}
	}
	a.sayByInvite(plain)
	if len(out.Left) > 0 {
		names := mapped(out.Left, func(m bulkMachineJSON) string { return m.Name })
		a.say("Left out, because their words have to be compared%s: %s. See: %s pending", onlyIf(helper(ctx, c) != "", " or an admin has to approve them"), some(names, 0), a.self())
	}
	switch {
	case len(plain) == 0:
		a.say("No such device is waiting for approval.")
	case b.dry:
		out.Approved = mapped(plain, func(p *warrenv1.PendingClaim) bulkMachineJSON {
			return bulkMachineJSON{ID: p.GetId(), Name: cmp.Or(p.GetRenamed(), p.GetName())}
		})
		a.say("Would approve %s.", count(uint64(len(plain)), "machine"))
	default:
		question := fmt.Sprintf("Whoever has such a link can ask to join. Do you expect exactly this list of %s?", count(uint64(len(plain)), "machine"))
		if err := a.confirmAsManager(ctx, c, question); err != nil {
			return err
		}
		if err := a.approveEach(ctx, c, plain, &out); err != nil {
			return err
		}
	}
	if a.json {
		// JSON of approve --all.
		if err := a.printJSON(out); err != nil {
			return err
		}
	}
	if n := len(out.Failed); n > 0 {
		return fault.New(fault.Conflict, "%s could not be approved", count(uint64(n), "machine")).Try("warren pending")
	}
	return nil
}

// sayByInvite sorts the claims by invite and name, and lists every one of them.
func (a *app) sayByInvite(claims []*warrenv1.PendingClaim) {
	if len(claims) == 0 {
		return
	}
	slices.SortFunc(claims, func(x, y *warrenv1.PendingClaim) int {
		return cmp.Or(strings.Compare(x.GetInvite(), y.GetInvite()), strings.Compare(x.GetName(), y.GetName()))
	})
	lines := layOut(mapped(claims, func(p *warrenv1.PendingClaim) []string {
		system := cmp.Or(p.GetFacts()["system"], p.GetFacts()["os"])
		return []string{cmp.Or(p.GetRenamed(), p.GetName()), short(p.GetId()), dash(system), "from " + p.GetFrom() + onlyIf(p.GetUnconfirmed(), ", unconfirmed")}
	}), 0)
	for i, p := range claims {
		if i == 0 || p.GetInvite() != claims[i-1].GetInvite() {
			terms := commas(prefixed("customer ", p.GetCustomer()), prefixed("site ", p.GetSite()), prefixed("tags ", strings.Join(p.GetTags(), ",")))
			a.say("Invite %s from %s%s:", p.GetInvite(), printable(p.GetInviter()), printable(prefixed(", ", terms)))
		}
		a.say("  %s", lines[i])
	}
}

func (a *app) approveEach(ctx context.Context, c *client.Local, claims []*warrenv1.PendingClaim, out *approvedAllJSON) error {
	for batch := range slices.Chunk(claims, approvalBatch) {
		r, err := c.Invites.ApproveMany(ctx, &warrenv1.ApproveManyRequest{Claims: mapped(batch, func(p *warrenv1.PendingClaim) *warrenv1.ApproveRequest {
			return &warrenv1.ApproveRequest{Id: p.GetId(), Shown: p.GetShown()}
		})})
		if err != nil {
			return err
		}
		for _, joined := range r.GetApproved() {
			out.Approved = append(out.Approved, bulkMachineJSON{ID: joined.GetId(), Name: joined.GetName()})
		}
		for _, p := range batch {
			if reason, failed := r.GetFailed()[p.GetId()]; failed {
				out.Failed = append(out.Failed, bulkMachineJSON{p.GetId(), p.GetName(), reason})
				a.say("%s (%s) was not approved: %s", printable(p.GetName()), short(p.GetId()), printable(reason))
			}
		}
		a.say("Approved %d of %s.", len(out.Approved), count(uint64(len(claims)), "machine"))
	}
	return nil
}
