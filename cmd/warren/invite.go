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
	"warren/node/client"
	"warren/node/enrol"
	"warren/node/fault"
)

type inviteJSON struct {
	ID      string `json:"id"`
	Link    string `json:"link"`
	Expires string `json:"expires"`
}

func newInvite(a *app) *cobra.Command {
	req := &warrenv1.CreateInviteRequest{}
	expires := span(time.Hour)
	var qr bool
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Create an invite link for a machine or a person",
		Long: `Create an invite link for a machine or a person. It works once and expires after
an hour, unless you say otherwise.

Next: run the printed command on the other machine. It shows six words and waits
until you let it in with warren approve.`,
		Example: "  warren invite\n  warren invite --role technician --expires 1d\n  warren invite --no-approval --tag server --uses 10",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			if expires <= 0 {
				return fault.New(fault.Invalid, "--expires %s is not in the future", time.Duration(expires)).Try("--expires 1h")
			}
			req.Expires = int64(time.Duration(expires) / time.Second)
			r, err := c.Invites.Create(ctx, req)
			if err != nil {
				return err
			}
			if a.json {
				return a.printJSON(inviteJSON{ID: r.GetId(), Link: r.GetLink(), Expires: stamp(seconds(r.GetExpires()))})
			}
			if _, err := fmt.Fprintln(a.out, r.GetLink()); err != nil {
				return err
			}
			if qr {
				if err := a.inviteQR(r.GetLink()); err != nil {
					return err
				}
			}
			a.say("Run this on the machine that joins, before %s (invite %s):", clock(seconds(r.GetExpires())), r.GetId())
			a.say("")
			a.say("    %s", a.joining(r.GetLink()))
			if req.GetRole() == "device" && !req.GetOwnerDevice() { // the installer asks nothing
				a.say("")
				a.say(`On Windows, as administrator: msiexec /i FILE.msi INVITE="LINK"`)
			}
			return nil
		}),
	}
	f := cmd.Flags()
	f.StringVar(&req.Role, "role", "device", "device, gateway, controller or technician")
	f.BoolVar(&req.OwnerDevice, "owner-device", false, "for a private machine (BYOD): others get no terminals or files")
	f.StringSliceVar(&req.Tags, "tag", nil, "tag for the machine; repeatable")
	f.StringVar(&req.Site, "site", "", "site the machine belongs to")
	f.StringVar(&req.Customer, "customer", "", "customer the machine belongs to")
	f.Uint32Var(&req.Uses, "uses", 1, "how many machines may use the link")
	f.Var(&expires, "expires", "how long the link works, at most 7d")
	f.Lookup("expires").DefValue = "1h" // as people write it
	f.BoolVar(&req.NoApproval, "no-approval", false, "admit devices without approval")
	f.BoolVar(&req.Admin, "admin", false, "with --role technician: also give the admin role")
	f.BoolVar(&qr, "qr", false, "also show a QR code")
	a.completeFlag(cmd, "role", oneOf("device", "gateway", "controller", "technician"))
	a.completeFlag(cmd, "tag", tags)
	return cmd
}

// joining is the command that uses a link, as the owner of the machine types it.
// It is joined as this one runs: as a service of the system, or as a user's own.
func (a *app) joining(link string) string {
	line := "warren join " + quoted(link)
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
	ID        string   `json:"id"`
	State     string   `json:"state"`
	Role      string   `json:"role"`
	Admin     bool     `json:"admin"`
	Inviter   string   `json:"inviter"`
	Tags      []string `json:"tags"`
	Site      string   `json:"site"`
	Customer  string   `json:"customer"`
	Ownership string   `json:"ownership"`
	Uses      uint32   `json:"uses"`
	Used      uint32   `json:"used"`
	Expires   string   `json:"expires"`
	Approval  bool     `json:"approval"`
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
			for _, i := range r.GetInvites() {
				out = append(out, inviteInfoJSON{
					ID: i.GetId(), State: i.GetState(), Role: i.GetRole(), Admin: i.GetAdmin(), Inviter: i.GetInviter(),
					Tags: nonNil(i.GetTags()), Site: i.GetSite(), Customer: i.GetCustomer(), Ownership: i.GetOwnership(),
					Uses: i.GetUses(), Used: i.GetUsed(), Expires: stamp(seconds(i.GetExpires())), Approval: i.GetApproval(),
				})
				rows = append(rows, []string{
					i.GetId(), i.GetState(), i.GetRole(), i.GetInviter(), fmt.Sprintf("%d of %d", i.GetUsed(), i.GetUses()),
					clock(seconds(i.GetExpires())), dash(strings.Join(i.GetTags(), ", ")),
				})
			}
			if a.json {
				return a.printJSON(out)
			}
			if len(rows) == 0 {
				a.say("There are no invites. Create one with %s invite", a.self())
				return nil
			}
			return a.table([]string{"ID", "STATE", "ROLE", "INVITED BY", "USED", "EXPIRES", "TAGS"}, rows)
		}),
	}
	cmd.AddCommand(&cobra.Command{
		Use:     "revoke ID",
		Short:   "Cancel an invite, so that its link no longer works",
		Example: "  warren invites revoke 1a2b3c4d5e6f7a8b",
		Args:    exactArgs("ID"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			r, err := c.Invites.Revoke(ctx, &warrenv1.RevokeInviteRequest{Id: args[0]})
			if err != nil {
				return err
			}
			if a.json {
				return a.printJSON(map[string]string{"id": r.GetId(), "state": "revoked"})
			}
			a.say("Revoked invite %s.", r.GetId())
			return nil
		}),
	})
	return cmd
}
