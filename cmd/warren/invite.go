package main

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/enrol"
	"warren/node/fault"
)

type inviteJSON struct {
	ID   string `json:"id"`
	Link string `json:"link"`
	// Expires is empty for an installer link.
	Expires string `json:"expires"`
	// Grants lists what was added to the policy for the services of a private machine.
	Grants []string `json:"grants,omitempty"`
	// Install has the [install lines](members.md#install-lines) for managed devices and gateways. It is
	// missing while nothing is published, or after a warning that says why.
	Install *installLinesJSON `json:"install,omitzero"`
}

// expiry is the value of --expires: a length of time, or "never".
type expiry struct {
	span
	never *bool
}

// Set implements pflag.Value.
func (e *expiry) Set(text string) error {
	if *e.never = strings.EqualFold(text, "never"); *e.never {
		return nil
	}
	return e.span.Set(text)
}

func newInvite(a *app) *cobra.Command {
	req := &warrenv1.CreateInviteRequest{}
	var qr, never bool
	expires := expiry{span(time.Hour), &never}
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Create an invite link for a machine or a person",
		Long: `Create an invite link for a machine or a person. It works once and expires after
an hour, unless you say otherwise.

With --lasting it is an installer link: it works for any number of machines
until it is revoked, and each machine needs approval. The same command shows
you the same link again.

With --no-approval it can last up to 90 days. Beyond seven days, the machines
that it admits are monitored, but restricted until warren approve confirms them.

With --service-account the technician is a program. It can be granted the
monitoring and the register, and never opens a session or signs a job.

Next: run the printed command on the other machine. It shows six words and waits
until you let it in with warren approve.`,
		Example: "  warren invite\n  warren invite --role technician --expires 1d\n  warren invite --no-approval --tag server --uses 10\n" +
			"  warren invite --lasting --customer acme --site 'Main Office'\n  warren invite --owner-device --service wiki:443 --service printer.paris:631",
		Args: noArgs,
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		req.Lasting = req.GetLasting() || never
		switch f := cmd.Flags(); {
		case req.GetLasting() && (f.Changed("uses") || f.Changed("expires") && !never):
			return fault.New(fault.Invalid, "a lasting link has no end and no number of uses").Try("--lasting without --uses and --expires")
		case req.GetLasting(): // it has no end
		case expires.span <= 0:
			return fault.New(fault.Invalid, "--expires %s is not in the future", time.Duration(expires.span)).Try("--expires 1h")
		default:
			req.Expires = int64(time.Duration(expires.span) / time.Second)
		}
		if err := a.confirmSupport(ctx, c, req); err != nil {
			return err
		}
		r, err := c.Invites.Create(ctx, req)
		if err != nil {
			return err
		}
		if r.GetUnconfirmed() {
			defer a.sayLongLink(r.GetId())
		}
		if r.GetOutsideMandate() {
			defer a.say("warning: your mandates do not cover this link's customer, tags and site, so an admin has to approve its machines. See: %s technicians", a.self())
		}
		lines := a.installLines(ctx, c, req, r.GetLink())
		if a.json {
			// JSON of invite.
			return a.printJSON(inviteJSON{ID: r.GetId(), Link: r.GetLink(), Expires: stamp(seconds(r.GetExpires())), Grants: r.GetGrants(), Install: lines})
		}
		if _, err := fmt.Fprintln(a.out, r.GetLink()); err != nil {
			return err
		}
		if qr {
			if err := a.inviteQR(r.GetLink()); err != nil {
				return err
			}
		}
		if req.GetLasting() {
			a.say("This link works until you run %s invites revoke %s. Each machine needs approval.", a.self(), r.GetId())
			a.sayInstall(r.GetLink())
			a.sayInstallLines(lines)
			return nil
		}
		a.say("Run this on the machine that joins, before %s (invite %s):", clock(seconds(r.GetExpires())), r.GetId())
		a.say("")
		a.say("    %s", a.joining(r.GetLink()))
		if req.GetRole() == "device" && !req.GetOwnerDevice() { // the installer asks nothing
			a.say("")
			a.say(`On Windows, as administrator: msiexec /i FILE.msi INVITE="LINK"`)
		}
		a.sayInstallLines(lines)
		return nil
	})
	f := cmd.Flags()
	f.StringVar(&req.Role, "role", "device", "device, gateway, controller or technician")
	f.BoolVar(&req.OwnerDevice, "owner-device", false, "for a private machine (BYOD): others get no terminals or files")
	f.StringSliceVar(&req.Tags, "tag", nil, "tag for the machine; repeatable")
	f.StringVar(&req.Site, "site", "", "site the machine belongs to")
	f.StringVar(&req.Customer, "customer", "", "customer the machine belongs to")
	f.Uint32Var(&req.Uses, "uses", 1, "how many machines may use the link")
	f.Var(&expires, "expires", "how long the link works, at most 7d, or 90d with --no-approval; never is --lasting")
	f.BoolVar(&req.Lasting, "lasting", false, "an installer link, which works until it is revoked")
	f.StringVar(&req.Support, "support", "", "level of support of a private machine: inventory, screen or services (default: screen, or services with --service)")
	f.StringSliceVar(&req.Services, "service", nil, "NAME:PORT or HOST.SITE:PORT that the private machine may reach; repeatable")
	f.Lookup("expires").DefValue = "1h" // as people write it
	f.BoolVar(&req.NoApproval, "no-approval", false, "admit devices without approval")
	f.BoolVar(&req.Admin, "admin", false, "with --role technician: also give the admin role")
	f.BoolVar(&req.ServiceAccount, "service-account", false, "with --role technician: for a program, which only reads and proposes")
	f.BoolVar(&qr, "qr", false, "also show a QR code")
	a.completeFlag(cmd, "role", oneOf("device", "gateway", "controller", "technician"))
	a.completeFlag(cmd, "tag", tags)
	a.completeFlag(cmd, "support", oneOf("inventory", "screen", "services"))
	a.completeFlag(cmd, "service", devices)
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag is there
	return cmd
}

// sayInstall tells how a machine is installed with a link and nobody at the keyboard.
func (a *app) sayInstall(link string) {
	a.say("")
	a.say("On Linux:    sudo warren install --now --invite %s", shellword.Quote(link))
	a.say(`On Windows:  msiexec /i FILE.msi /qn INVITE="%s"`, link)
}

// joining is the command that uses a link, as the owner of the machine types it.
// It is joined as this one runs: as a service of the system, or as a user's own.
func (a *app) joining(link string) string {
	line := "warren join " + shellword.Quote(link)
	if d, err := a.dir(); err == nil && d.System() && runtime.GOOS != "windows" {
		return "sudo " + line
	}
	return line
}

// inviteQR shows a link as a QR code: the address of the page behind it, which a
// telephone can open.
func (a *app) inviteQR(link string) error {
	page, err := enrol.PageOf(link)
	if err != nil {
		return err
	}
	if page == "" {
		a.say("No QR code: phones cannot open this link, because the mesh is only reachable on this machine.")
		return nil
	}
	return printQR(a.err, page)
}

type inviteInfoJSON struct {
	ID string `json:"id"`
	// State is `open`, `used`, `expired` or `revoked`. An open invite whose inviter was removed is `revoked`.
	State     string   `json:"state"`
	Role      string   `json:"role"`
	Admin     bool     `json:"admin"`
	Inviter   string   `json:"inviter"`
	Tags      []string `json:"tags"`
	Site      string   `json:"site"`
	Customer  string   `json:"customer"`
	Ownership string   `json:"ownership"`
	// Uses is how many machines may use the link, and 0 for an installer link.
	Uses uint32 `json:"uses"`
	Used uint32 `json:"used"`
	// Expires is empty for an installer link.
	Expires string `json:"expires"`
	// Approval means that its machines need approval.
	Approval bool `json:"approval"`
	// Lasting marks an [installer link](members.md#installer-links).
	Lasting bool `json:"lasting,omitempty"`
	// Support is the [level of support](byod.md#levels-of-support) of a private machine.
	Support string `json:"support,omitempty"`
	// Services are those that a private machine may reach.
	Services []string `json:"services,omitempty"`

	ServiceAccount bool `json:"service_account,omitempty"`
}

// roleWord returns the role of an invite or of a waiting machine, as people are shown it.
func roleWord(of interface {
	GetRole() string
	GetServiceAccount() bool
},
) string {
	if of.GetServiceAccount() {
		return "service account"
	}
	return of.GetRole()
}

// openFirst orders invites: those that still work, the one that ends first before
// the others, then what is over, the newest first.
func openFirst(a, b *warrenv1.InviteInfo) int {
	if open := a.GetState() == "open"; open != (b.GetState() == "open") {
		if open {
			return -1
		}
		return 1
	} else if open {
		return cmp.Compare(a.GetExpires(), b.GetExpires())
	}
	return cmp.Compare(b.GetExpires(), a.GetExpires())
}

func newInvites(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "invites",
		Short:   "List invites",
		Example: "  warren invites\n  warren invites revoke 1a2b3c4d5e6f7a8b",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Invites.List(ctx, &warrenv1.ListInvitesRequest{})
			if err != nil {
				return err
			}
			out := []inviteInfoJSON{}
			var rows [][]string
			slices.SortStableFunc(r.GetInvites(), openFirst)
			heading := []string{"ID", "STATE", "ROLE", "INVITED BY", "USED", "EXPIRES", "TAGS"}
			placed := slices.ContainsFunc(r.GetInvites(), func(i *warrenv1.InviteInfo) bool { return i.GetCustomer() != "" })
			unapproved := slices.ContainsFunc(r.GetInvites(), func(i *warrenv1.InviteInfo) bool { return !i.GetApproval() })
			if placed {
				heading = slices.Insert(heading, len(heading)-1, "CUSTOMER", "SITE")
			}
			if unapproved {
				heading = slices.Insert(heading, len(heading)-1, "APPROVAL")
			}
			for _, i := range r.GetInvites() {
				out = append(out, inviteInfoJSON{
					ID: i.GetId(), State: i.GetState(), Role: i.GetRole(), Admin: i.GetAdmin(), Inviter: i.GetInviter(),
					Tags: nonNil(i.GetTags()), Site: i.GetSite(), Customer: i.GetCustomer(), Ownership: i.GetOwnership(),
					Uses: i.GetUses(), Used: i.GetUsed(), Expires: stamp(seconds(i.GetExpires())), Approval: i.GetApproval(),
					Lasting: i.GetLasting(), Support: i.GetSupport(), Services: i.GetServices(), ServiceAccount: i.GetServiceAccount(),
				})
				used := fmt.Sprintf("%d of %d", i.GetUsed(), i.GetUses())
				end := clock(seconds(i.GetExpires()))
				if i.GetLasting() {
					used = fmt.Sprint(i.GetUsed())
					end = "never"
				}
				row := []string{
					i.GetId(), i.GetState(), withSupport(roleWord(i), i.GetSupport()), i.GetInviter(), used, end, dash(strings.Join(i.GetTags(), ", ")),
				}
				if placed {
					row = slices.Insert(row, len(row)-1, dash(i.GetCustomer()), dash(i.GetSite()))
				}
				if unapproved {
					row = slices.Insert(row, len(row)-1, cmp.Or(onlyIf(i.GetApproval(), "needed"), "no approval"))
				}
				rows = append(rows, row)
			}
			if a.json {
				// JSON of invites.
				return a.printJSON(out)
			}
			if len(rows) == 0 {
				a.say("There are no invites. Create one with %s invite", a.self())
				return nil
			}
			return a.table(heading, rows)
		}),
	}
	cmd.AddCommand(newInvitesRevoke(a))
	return cmd
}
