package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type pendingJSON struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Role   string `json:"role"`
	Phrase string `json:"phrase"`
	From   string `json:"from"`
	// Facts is what the machine says about itself, such as its `os`.
	Facts  map[string]string `json:"facts"`
	Invite string            `json:"invite"`
	// Tags, `site`, `customer` and `ownership` are what the machine's record will say.
	Tags      []string `json:"tags"`
	Site      string   `json:"site"`
	Customer  string   `json:"customer"`
	Ownership string   `json:"ownership"`
	Inviter   string   `json:"inviter"`
	// Warnings points out, for example, that the name is taken.
	Warnings []string `json:"warnings"`
	// Person is the name that a joining technician gets, and is empty for other machines.
	Person string `json:"person"`
	// Renamed is the name that the machine gets in place of its own: because that is taken or a grant names
	// it, or because a manager approves it.
	Renamed string `json:"renamed,omitempty"`
	// Support is the [level of support](byod.md#levels-of-support) of a private machine.
	Support string `json:"support,omitempty"`
	// Services are those that a private machine may reach.
	Services []string `json:"services,omitempty"`
	// Unconfirmed marks a machine that is a member already, but
	// [restricted](members.md#links-of-over-seven-days) until an approval confirms it.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// ServiceAccount means that the technician is a program.
	ServiceAccount bool `json:"service_account,omitempty"`
}

func newPending(a *app) *cobra.Command {
	var requests, all bool
	cmd := &cobra.Command{
		Use:   "pending",
		Short: "List machines, or proposed jobs, that are waiting for approval",
		Long: `List machines that are waiting for approval, with their six words. It also lists
the unconfirmed machines, which a link of over seven days has let in.

Next: if the machine's own screen shows the same words, let it in with warren
approve. Otherwise turn it away with warren reject.

With --requests it lists the proposed jobs that you could approve, and your own.`,
		Example: "  warren pending\n  warren pending --requests --all",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			if requests {
				return a.listRequests(ctx, c, all)
			}
			if all {
				return fault.New(fault.Invalid, "--all goes with --requests").Try("warren pending --requests --all")
			}
			r, err := c.Invites.Pending(ctx, &warrenv1.PendingRequest{})
			if err != nil {
				return err
			}
			if a.json {
				out := []pendingJSON{}
				for _, p := range r.GetPending() {
					facts := p.GetFacts()
					if facts == nil {
						facts = map[string]string{}
					}
					out = append(out, pendingJSON{
						ID: p.GetId(), Name: p.GetName(), Role: p.GetRole(), Phrase: p.GetPhrase(), From: p.GetFrom(),
						Facts: facts, Invite: p.GetInvite(), Tags: nonNil(p.GetTags()), Site: p.GetSite(), Customer: p.GetCustomer(),
						Ownership: p.GetOwnership(), Inviter: p.GetInviter(), Warnings: nonNil(p.GetWarnings()), Person: p.GetPerson(),
						Renamed: p.GetRenamed(), Support: p.GetSupport(), Services: p.GetServices(), Unconfirmed: p.GetUnconfirmed(),
						ServiceAccount: p.GetServiceAccount(),
					})
				}
				// JSON of pending.
				return a.printJSON(out)
			}
			defer a.sayOpenRequests(ctx, c)
			defer a.sayExpired(ctx, c)
			if len(r.GetPending()) == 0 {
				a.say("No machine is waiting for approval.")
				return nil
			}
			for _, p := range r.GetPending() {
				a.printClaim(p)
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&requests, "requests", false, "list proposed jobs in place of machines")
	cmd.Flags().BoolVar(&all, "all", false, "with --requests: also the ended ones of the last 90 days")
	return cmd
}

func (a *app) printClaim(p *warrenv1.PendingClaim) {
	standing := cmp.Or(onlyIf(p.GetUnconfirmed(), "has joined and is unconfirmed"), "wants to join as a "+roleWord(p))
	fmt.Fprintf(a.out, "%s  %s, %s\n", p.GetId(), printable(p.GetName()), standing)
	if p.GetPerson() != "" {
		fmt.Fprintf(a.out, "  person  %s\n", printable(p.GetPerson()))
	}
	if !p.GetUnconfirmed() {
		fmt.Fprintf(a.out, "  phrase  %s\n", p.GetPhrase())
	}
	fmt.Fprintf(a.out, "  from    %s, with invite %s from %s\n", printable(p.GetFrom()), p.GetInvite(), printable(p.GetInviter()))
	fmt.Fprintf(a.out, "  record  %s\n", printable(record(p)))
	var facts []string
	for _, k := range slices.Sorted(maps.Keys(p.GetFacts())) {
		facts = append(facts, printable(k+"="+p.GetFacts()[k]))
	}
	fmt.Fprintf(a.out, "  reports %s\n", strings.Join(facts, " "))
	for _, w := range p.GetWarnings() {
		fmt.Fprintf(a.out, "  warning %s\n", printable(w))
	}
	if p.GetNamesake() != "" {
		fmt.Fprintf(a.out, "          to hand that access over: %s approve %.8s --replaces %s\n", a.self(), p.GetId(), printable(p.GetNamesake()))
	}
}

// record is what will be signed of a claim beside its name and role.
func record(p *warrenv1.PendingClaim) string {
	words := []string{withSupport(p.GetOwnership(), p.GetSupport(), p.GetServices()...)}
	if p.GetRenamed() != "" {
		words = append(words, "name "+p.GetRenamed())
	}
	if len(p.GetTags()) > 0 {
		words = append(words, "tags "+strings.Join(p.GetTags(), ","))
	}
	if p.GetSite() != "" {
		words = append(words, "site "+p.GetSite())
	}
	if p.GetCustomer() != "" {
		words = append(words, "customer "+p.GetCustomer())
	}
	return strings.Join(words, ", ")
}

func newApprove(a *app) *cobra.Command {
	var stay span
	var bulk bulkApproval
	var replaces string
	var request requestDecision
	var cmd *cobra.Command
	cmd = &cobra.Command{
		Use:   "approve {ID | --all | --request ID}",
		Short: "Let a waiting machine into the mesh, or sign a proposed job",
		Long: `Let a waiting machine into the mesh. First compare the six words with the person
at that machine, for example by phone: both screens must show the same ones. ID
is the name or ID of the machine, or the person's name, as in warren pending.

An admin also renews an expired machine in this way, with its identity and all
that belongs to it.

With --for, the machine and its technician are let in for that long, counted
from now. Then their sessions end by themselves. The end cannot be put off.

After a silent install nobody has seen the words. --all lists the waiting
devices by invite, and asks whether you expect them. It leaves out technicians,
gateways, controllers, private machines, and any machine that comes later.

Approving an unconfirmed machine lifts its restrictions. A machine that a
manager approves gets a name that ends in the customer's code.

With --replaces, an admin revokes an old machine of the same customer, and gives
the new one its name, tags, backups, backup plans, recurring jobs and row in the
register. The new one may be a member already. If this is interrupted, run it
again.

A technician never gets the name or the access of a revoked one, but joins as
NAME-2. For somebody who is back with a new key, --replaces NAME revokes the old
key if need be, and hands over the name with its grants.

With --request it shows all that a proposed job would run, and where, and then
signs the job as yours. --yes needs --digest, which --dry-run shows.`,
		Example: "  warren approve 1a2b3c4d\n  warren approve web-1 --yes\n  warren approve printer-firm --for 4h\n  warren approve pc-2 --replaces pc\n  warren approve --all --customer acme\n  warren approve --request 5e6f7a8b",
		Args:    request.checkArgs("digest", bulk.checkArgs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if request.id != "" {
				return a.approveRequest(ctx, c, request, bulk.dry)
			}
			if bulk.all {
				return a.approveAll(ctx, c, bulk)
			}
			if replaces != "" {
				return a.approveReplacing(ctx, c, args[0], replaces, bulk.dry)
			}
			if cmd.Flags().Changed("for") && stay.seconds() < 1 { // that would let somebody in without an end
				return fault.New(fault.Invalid, "--for needs at least one second").Try("--for 4h")
			}
			claim, err := findClaim(ctx, c.Invites.Pending, args[0])
			if err != nil && fault.KindOf(err) == fault.NotFound && stay == 0 {
				return a.renewExpired(ctx, c, args[0])
			}
			if err != nil {
				return err
			}
			if !a.yes {
				a.printClaim(claim)
				if stay != 0 {
					fmt.Fprintf(a.out, "  ends    %s after this approval, for good\n", stay.String())
				}
				question := "Does the machine's screen show the same six words?"
				reason := "the words differ"
				if claim.GetUnconfirmed() {
					question = "Do you expect this machine?"
					reason = "you do not know it"
				}
				err := a.confirmAsManager(ctx, c, question)
				if f := fault.Of(err); f != nil && f.Reason == declined {
					return f.Try("warren reject %s, if %s", claim.GetId()[:8], reason)
				}
				if err != nil {
					return err
				}
			}
			r, err := c.Invites.Approve(ctx, &warrenv1.ApproveRequest{Id: claim.GetId(), Shown: claim.GetShown(), Seconds: stay.seconds()})
			if err != nil {
				return err
			}
			for _, code := range []fault.Code{fault.RevokedNamesake, fault.NamedByGrant} {
				if i := indexOfWarning(claim, code); i >= 0 {
					a.say("note: %s", printable(claim.GetWarnings()[i]))
				}
			}
			if a.json {
				return a.printApproved(r)
			}
			if r.GetConfirmed() {
				a.say("%s is confirmed.", printable(r.GetName()))
				return nil
			}
			a.say("%s has joined the mesh: %s", printable(r.GetName()), strings.Join(r.GetAddresses(), ", "))
			if r.GetUntil() != 0 {
				a.say("The access ends at %s.", clock(seconds(r.GetUntil())))
			}
			if claim.GetServiceAccount() {
				a.say("To let it read a customer: %s technicians grant %s --on customer:CODE --monitor read", a.self(), printable(r.GetPerson()))
			}
			if r.GetOffer() != nil {
				a.sayHowToGrant(r.GetPerson(), claim.GetCustomer())
			}
			return nil
		}),
	}
	cmd.Flags().Var(&stay, "for", "let them in for this long only, such as 4h or 3d")
	a.completeFlag(cmd, "for", oneOf("1h", "4h", "1d", "7d"))
	cmd.Flags().StringVar(&replaces, "replaces", "", "the name or ID of the machine or technician whose place it takes")
	a.completeFlag(cmd, "replaces", both(devices, technicians))
	cmd.Flags().StringVar(&request.id, "request", "", "the `ID` of a proposed job, from warren pending --requests")
	cmd.Flags().StringVar(&request.digest, "digest", "", "with --request: sign only if the request has this digest")
	bulk.addTo(a, cmd)
	return cmd
}

func (a *app) printApproved(r *warrenv1.ApproveResponse) error {
	// JSON of approve.
	return a.printJSON(struct {
		ID        string   `json:"id"`
		Name      string   `json:"name"`
		Addresses []string `json:"addresses"`
		// Person is the name of the new technician, and is empty for other machines.
		Person string `json:"person"`
		// NeedsGrant is true for a technician whom the policy allows nothing yet.
		NeedsGrant bool `json:"needs_grant"`
		// Until is the end that `--for` has signed, or empty.
		Until string `json:"until"`
	}{r.GetId(), r.GetName(), nonNil(r.GetAddresses()), r.GetPerson(), r.GetOffer() != nil, stamp(seconds(r.GetUntil()))})
}

func newReject(a *app) *cobra.Command {
	var request requestDecision
	cmd := &cobra.Command{
		Use:   "reject {ID | --request ID}",
		Short: "Turn a waiting machine away, or reject a proposed job",
		Long: `Turn a waiting machine away, for example because the six words differ. To join
after all, it needs a new invite link. An unconfirmed machine is revoked.

With --request it rejects a proposed job. Its author can take it back so.`,
		Example: "  warren reject 1a2b3c4d\n  warren reject --request 5e6f7a8b --reason 'not during office hours'",
		Args:    request.checkArgs("reason", exactArgs("ID")),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if request.id != "" {
				return a.rejectRequest(ctx, c, request)
			}
			r, err := c.Invites.Reject(ctx, &warrenv1.RejectRequest{Id: args[0]})
			if err != nil {
				return err
			}
			if a.json {
				// JSON of reject.
				return a.printJSON(map[string]string{"id": r.GetId(), "name": r.GetName()})
			}
			a.say("Turned away %s.", printable(r.GetName()))
			return nil
		}),
	}
	cmd.Flags().StringVar(&request.id, "request", "", "the `ID` of a proposed job, from warren pending --requests")
	cmd.Flags().StringVar(&request.reason, "reason", "", "with --request: your answer to its author")
	return cmd
}

type pendingCall func(context.Context, *warrenv1.PendingRequest) (*warrenv1.PendingResponse, error)

// findClaim finds the one claim that word names: an id prefix, or the name of the
// machine or the person.
func findClaim(ctx context.Context, pending pendingCall, word string) (*warrenv1.PendingClaim, error) {
	r, err := pending(ctx, &warrenv1.PendingRequest{})
	if err != nil {
		return nil, err
	}
	var found []*warrenv1.PendingClaim
	for _, p := range r.GetPending() {
		matchesPerson := word != "" && (p.GetPerson() == word || p.GetNamesake() == word)
		matchesID := len(word) >= 8 && strings.HasPrefix(p.GetId(), strings.ToLower(word))
		if p.GetName() == word || matchesPerson || matchesID {
			found = append(found, p)
		}
	}
	switch len(found) {
	case 0:
		return nil, fault.New(fault.NotFound, "no machine is waiting under the name or ID %q", word).Try("warren pending")
	case 1:
		return found[0], nil
	}
	return nil, fault.New(fault.Conflict, "%d machines are waiting under %q", len(found), word).Try("warren pending, then use the full ID")
}
