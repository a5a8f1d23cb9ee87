package main

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/webproxy"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

type joinJSON struct {
	ID string `json:"id"`
	// Name differs from the one that you asked for if that is [still reserved](troubleshooting.md#joining).
	Name   string `json:"name"`
	Role   string `json:"role"`
	Mesh   string `json:"mesh"`
	MeshID string `json:"mesh_id"`
	// State is `joined` or `pending`, or with `--unattended` also `offline`. In that state the link is [kept
	// for later](members.md#installing-offline), `id` is still empty, and `mesh` is the beginning of the
	// mesh's ID.
	State string `json:"state"`
	// Phrase has the six words for the approval, and is empty if the machine did not have to wait for one.
	Phrase string `json:"phrase"`
}

// joinOptions are the flags of join.
type joinOptions struct {
	name, person                            string
	noWait, noSharing, ifNeeded, unattended bool
	proxy                                   proxyFlags
	// installing says that install goes on, and prints the result.
	installing bool
	// via is the proxy in use; join sets it.
	via *webproxy.Proxy
	// passphrase is the one that a joining technician has chosen; apply sets it.
	passphrase string
	// isPrivate is set once the invite is known to be for a private machine.
	isPrivate bool
}

func newJoin(a *app) *cobra.Command {
	var o joinOptions
	cmd := &cobra.Command{
		Use:   "join LINK",
		Short: "Join a mesh with an invite link",
		Long: `Join a mesh with an invite link. The command shows the mesh, who invited you and
what others will see of this machine, and asks you to confirm. Then it shows six
words and waits until an admin has compared and approved them. If you join as a
technician on a terminal, it also offers a passphrase for your key.

With --unattended it neither asks nor waits, and if no controller answers it
keeps the link. The node then joins by itself as soon as it can.

On a member, a new link of the same mesh only adds the addresses to which its
controllers have moved.

Next: start the node with warren up.`,
		Example: "  warren join 'https://hq.example.org:41820/j#w1.…'\n  warren join --name web-1 --yes \"$LINK\"\n  warren join --name anna-laptop --person anna \"$LINK\"\n" +
			"  warren join --unattended --proxy http://proxy.example.org:3128 \"$LINK\"",
		Args: linkArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			d, err := a.newDir()
			if err != nil {
				return err
			}
			return a.join(cmd.Context(), statedir.At(d), strings.Join(args, " "), o)
		},
	}
	cmd.Flags().StringVar(&o.name, "name", "", "name of this machine in the mesh (default: its host name)")
	cmd.Flags().StringVar(&o.person, "person", "", "your own name in the mesh, if you join as a technician (default: your user name)")
	cmd.Flags().BoolVar(&o.noWait, "no-wait", false, "return at once; warren up completes the process after approval")
	cmd.Flags().BoolVar(&o.noSharing, "no-sharing", false, "on a private machine: report no inventory (see warren sharing)")
	cmd.Flags().BoolVar(&o.ifNeeded, "if-needed", false, "succeed without using the link if this machine is in that mesh already")
	cmd.Flags().BoolVar(&o.unattended, "unattended", false, "for installers: --no-wait and --if-needed without a question, and offline too")
	o.proxy.add(cmd)
	return cmd
}

// join uses the link in text for the machine of h.
func (a *app) join(ctx context.Context, h statedir.Files, text string, o joinOptions) error {
	o.noWait = o.noWait || o.unattended
	o.ifNeeded = o.ifNeeded || o.unattended
	link, err := enrol.ParseLink(text)
	if err != nil {
		return err
	}
	if o.via, err = a.proxyOf(h, o.proxy); err != nil {
		return err
	}
	if err := enrol.Free(h, link); err != nil { // whether or not its node runs
		if fault.Of(err).Reason == enrol.Joined {
			return a.joinAgain(ctx, h, text, o, err)
		}
		return err
	}
	// A node that runs while it waits holds the folder.
	if m, err := h.Member(); o.ifNeeded && o.noWait && err == nil && enrol.Holds(m, link) && (m.Pending.Approval || m.KeepsLink()) && h.Dir().Answers() {
		return cmp.Or(a.keepProxy(h, o.proxy, o.via), a.wait(ctx, h, m, o))
	}
	release, err := lockNew(h.Dir())
	if err != nil {
		return err
	}
	defer release()
	m, err := h.Member()
	switch {
	case err == nil && enrol.Claimed(m, link):
		if _, answered := h.Sharing(); answered && o.noSharing {
			if err := h.SaveSharing(false, time.Now()); err != nil {
				return err
			}
		}
		if m, err = ask(ctx, h, o.via, m); err != nil {
			return err
		}
		if m.Pending != nil {
			a.say("This machine has already used the link and is waiting for approval.")
		}
	case err == nil || errors.Is(err, fs.ErrNotExist):
		m, err = a.apply(ctx, h, text, &o)
		mayRetryLater := err != nil && o.unattended && fault.KindOf(err) == fault.Unavailable
		if mayRetryLater && ctx.Err() == nil {
			why := fault.Of(err)
			a.say("This machine cannot join now: %s.", printable(why.Error()))
			if why.Hint != "" {
				a.say("If that lasts, try: %s", printable(why.Hint))
			}
			m, err = enrol.Keep(h, link, cmp.Or(o.name, hostName()), facts())
		}
		if err != nil {
			return err
		}
	default:
		return err
	}
	if err := a.keepProxy(h, o.proxy, o.via, m.Controllers...); err != nil {
		return err
	}
	return a.wait(ctx, h, m, o)
}

// joinAgain takes new addresses from a link of the member's own mesh. Without any it ends with
// refusal, unless the link was only to be used if needed.
func (a *app) joinAgain(ctx context.Context, h statedir.Files, text string, o joinOptions, refusal error) error {
	link, _ := enrol.ParseLink(text) // join has checked it
	added, unproven, err := enrol.LearnAddresses(ctx, h, o.via, link)
	switch {
	case err != nil:
		return err
	case len(added) > 0:
		a.say("A verified controller answers at %s. The node will look for it there too.", printable(strings.Join(added, ", ")))
	case len(unproven) > 0:
		a.say("No controller of this mesh answers at %s, so no address was added.", printable(strings.Join(unproven, ", ")))
	}

	if enrol.HasExpired(h) {
		a.say("warning: this machine's membership has expired, and no link renews it; %s", fault.Of(refusal).Hint)
	}
	if len(added) == 0 && !o.ifNeeded {
		return refusal
	}
	return cmp.Or(a.keepProxy(h, o.proxy, o.via), a.joinedBefore(h, o))
}

// joinedBefore tells what a member joined as.
func (a *app) joinedBefore(h statedir.Files, o joinOptions) error {
	m, err := h.Member()
	if err != nil {
		return err
	}
	key, err := h.NodeKey()
	if err != nil {
		return err
	}
	if a.json && !o.installing {
		// JSON of join.
		return a.printJSON(joinJSON{ID: key.ID().String(), Name: m.Name, Role: m.Role, Mesh: m.MeshName, MeshID: m.Mesh, State: "joined"})
	}
	a.say("This machine is in mesh %s already. The link was not used.", printable(m.MeshName))
	return nil
}

// askTime is how long a machine that joins again waits for news of its claim.
const askTime = 10 * time.Second

// ask looks whether the claim was decided since. Where nobody answers it still
// waits, as far as is known here.
func ask(ctx context.Context, h statedir.Files, via *webproxy.Proxy, m statedir.Member) (statedir.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	news, err := enrol.Ask(ctx, h, via)
	if ctx.Err() != nil {
		return m, nil
	}
	return news, err
}

// linkArgs takes one link, or the pieces of one that was wrapped on its way and
// pasted without quotes.
func linkArgs(cmd *cobra.Command, args []string) error {
	if _, err := enrol.ParseLink(strings.Join(args, " ")); len(args) > 1 && err == nil {
		return nil
	}
	return exactArgs("LINK")(cmd, args)
}

// apply shows what the link leads to, asks, and hands the claim in.
func (a *app) apply(ctx context.Context, h statedir.Files, text string, o *joinOptions) (statedir.Member, error) {
	name := o.name
	person := o.person
	sharing := !o.noSharing
	link, err := enrol.ParseLink(text)
	if err != nil {
		return statedir.Member{}, err
	}
	app, err := enrol.Greet(ctx, h, o.via, link)
	if err != nil {
		return statedir.Member{}, err
	}
	defer app.Close()
	if name == "" { // many machines come with one host name
		name = hostName()
		app.AnyName = true
	}
	inv := app.Invite
	o.isPrivate = inv.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD
	if err := platform.MayBe(inv.Role); err != nil {
		return statedir.Member{}, err
	}
	if !sharing && !o.isPrivate {
		return statedir.Member{}, fault.New(fault.Invalid, "this link is for a managed machine, which always reports its inventory").
			Try("again without --no-sharing, or ask for a link from warren invite --owner-device")
	}
	said := facts()
	if inv.Role == "technician" {
		if inv.ServiceAccount {
			person = cmp.Or(person, name)
		}
		if person == "" {
			person = personName()
		}
		if person == "" { // an account that many have
			if person, err = a.ask("Your own name in mesh "+printable(app.Mesh.Name())+"?", name); err != nil {
				return statedir.Member{}, err
			}
		}
		if err := enrol.AsPerson(said, person); err != nil {
			return statedir.Member{}, err
		}
	} else if person != "" {
		return statedir.Member{}, fault.New(fault.Invalid, "this link is for a %s, not for a person", inv.Role).Try("again without --person")
	}
	role := inv.Role
	if inv.Admin {
		role += " with the admin role"
	}
	if inv.ServiceAccount {
		role = "service account, which reads and proposes"
	}
	a.say("Mesh       %s (%.8s)", printable(app.Mesh.Name()), app.Mesh.Mesh())
	a.say("Invited by %s", printable(inv.Inviter))
	if inv.Role == "technician" {
		a.say("You        %s, as a %s", person, role)
		a.say("Machine    %s, which you work from", name)
	} else {
		a.say("Machine    %s, as a %s", name, role)
	}
	if inv.Customer != "" {
		a.say("Customer   %s", printable(inv.Customer))
	}
	if len(inv.Tags) > 0 {
		a.say("Tags       %s", printable(strings.Join(inv.Tags, ", ")))
	}
	if inv.Long() {
		a.say("State      unconfirmed: monitored, but restricted until somebody confirms the machine")
	}
	if o.isPrivate {
		a.say("Ownership  stays yours: others get no terminals or files, and see your screen only if you agree")
		if level := app.Support(); level != "" {
			a.say("Support    %s", supportMeans(level))
		}
		if len(inv.Services) > 0 {
			a.say("Services   %s", strings.Join(inv.ServiceNames(), ", "))
		}
		a.say("Others see name, system, version, addresses; never files or other programs")
		app.Sharing = &sharing
		if sharing {
			a.say("Reports    versions of the system and of warren, whether disk encryption and screen lock are on")
			a.say("           (to decline: join with --no-sharing, or later warren sharing off)")
		} else {
			a.say("Reports    only that you declined to share its inventory")
		}
	} else {
		a.say("Ownership  managed: people named in the policy may open terminals and use the screen")
		a.say("Others see name, system, version, addresses")
		a.say("Reports    hardware, software, accounts, logins, running programs and usage")
	}
	if !o.unattended || !app.Unattended() {
		if err := a.confirm("Join?"); err != nil {
			return statedir.Member{}, err
		}
	}
	if isPerson := inv.Role == "technician" && !inv.ServiceAccount; isPerson && a.asksQuestions() {
		if o.passphrase, err = a.offerPassphrase(); err != nil {
			return statedir.Member{}, err
		}
		app.Passphrase = o.passphrase
	}
	m, err := app.Claim(ctx, name, said, platform.CallerUID(), time.Now())
	switch {
	case err != nil || m.Name == name:
	case app.Renamed:
		a.say("This machine joins as %s.", m.Name)
	case app.AnyName:
		a.say("This machine joins as %s: the mesh has or had a machine named %s.", m.Name, name)
	default:
		a.say("This machine joins as %s: the name %s is reserved for a machine that left, until an admin signs the next change.", m.Name, name)
	}
	return m, err
}

// wait holds on until the claim is decided, unless told not to.
func (a *app) wait(ctx context.Context, h statedir.Files, m statedir.Member, o joinOptions) error {
	out := joinJSON{Name: m.Name, Role: m.Role, Mesh: m.MeshName, MeshID: m.Mesh, State: "pending"}
	key, err := h.NodeKey()
	if err == nil {
		out.ID = key.ID().String()
	} else if !m.KeepsLink() {
		return err
	}
	if m.Pending != nil && m.Pending.Approval {
		out.Phrase = m.Pending.Phrase
		a.say("Waiting for approval. The admin who approves must see the same words:")
		a.say("")
		a.say("    %s", m.Pending.Phrase)
		a.say("")
	}
	if m.KeepsLink() {
		out.State = "offline"
		a.say("The link is kept. The node joins by itself as soon as a controller answers.")
	} else if !o.noWait || m.Pending == nil || !m.Pending.Approval {
		ctx, stop := untilSignal(ctx)
		defer stop()
		if m, err = enrol.Await(ctx, h, o.via); err != nil {
			if ctx.Err() != nil {
				return fault.New(fault.Unavailable, "stopped waiting; you can still be approved").Try("warren up, or join again with the same link")
			}
			return err
		}
		out.Name = m.Name
		out.Role = m.Role
		out.State = "joined"
		if o.passphrase != "" {
			_ = enrol.AddRecoveryCopy(h, m, o.passphrase) // else the first unlock does it
		}
	}
	if o.installing {
		return nil
	}
	if a.json {
		// JSON of join.
		return a.printJSON(out)
	}
	next := a.self() + strings.TrimPrefix(h.Dir().StartCommand(), "warren")
	if out.State == "joined" {
		a.say("Joined mesh %s as %s. Next: %s", printable(m.MeshName), m.Name, next)
	} else {
		a.say("Next: %s. It completes the process once an admin has approved.", next)
	}
	if o.isPrivate {
		a.say("Then warren console opens your own page, which shows what others can see and lets you stop it.")
	}
	return nil
}

// facts are what an approver is shown of this machine.
func facts() map[string]string {
	f := map[string]string{"os": runtime.GOOS, "arch": runtime.GOARCH, "version": version}
	if h, err := os.Hostname(); err == nil {
		f["hostname"] = h
	}
	if u, err := platform.LookupUID(platform.CallerUID()); err == nil {
		f["user"] = u.Username
	}
	if name := platform.SystemName(); name != "" {
		f["system"] = name
	}
	for k, v := range f {
		if len(v) > 256 {
			f[k] = v[:256]
		}
	}
	return f
}
