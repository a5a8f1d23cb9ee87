package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	agentlessv1 "warren/api/warren/agentless/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/statedir"
)

type revokedJSON struct {
	// Kind is `node`, `technician` or `node and technician`.
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	ID     string `json:"id"`
	DryRun bool   `json:"dry_run"`
	// Outcome is `entered` if the controllers have recorded the revocation, `spreading` if none answered, and
	// empty with `--dry-run` or for a technician who was revoked before.
	Outcome string `json:"outcome"`
	leavingJSON
	// Machine is the member that a technician works from.
	Machine *workplaceJSON `json:"machine,omitempty"`
}

// workplaceJSON is the machine that a revoked technician works from.
type workplaceJSON struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Revoked bool   `json:"revoked"`
	// Stays is empty if the machine is revoked too. Otherwise it is `controller`, `gateway`, `store`, or `kept`
	// with `--keep-machine`.
	Stays string `json:"stays"`
}

func newRevokedJSON(r *warrenv1.RevokeResponse, dry bool, leaving leavingJSON) revokedJSON {
	out := revokedJSON{Kind: r.GetKind(), Name: r.GetName(), ID: r.GetId(), DryRun: dry, Outcome: r.GetOutcome(), leavingJSON: leaving}
	if m := r.GetMachine(); m != nil {
		out.Machine = &workplaceJSON{ID: m.GetId(), Name: m.GetName(), Revoked: takesMachine(r), Stays: m.GetStays()}
	}
	return out
}

func newRevoke(a *app) *cobra.Command {
	var reason string
	var dry, keepMachine bool
	cmd := &cobra.Command{
		Use:   "revoke NODE|TECHNICIAN|tag:T|site:S|customer:C --reason TEXT",
		Short: "Remove a machine or technician from the mesh for good",
		Long: `Remove a machine or a technician from the mesh for good, for example after a
theft. Their tunnels and sessions end, and the key can never be used again. To
return, they need a new invite.

A technician and the machine that they work from are revoked together. If you
name the person, a controller, a gateway or a store for backups stays.

tag:T, site:S and customer:C stand for all their members, with the technicians
who work from them. The command lists them first. It leaves controllers and the
machines of admins, which are revoked by name.

No controller is needed: the revocation applies on this machine at once and
spreads from machine to machine. To remove this machine itself, use warren
leave.

A manager removes the plain devices of their customer, one by one. That needs a
controller, and the name stays taken until an admin revokes the machine.`,
		Example:           "  warren revoke lost-laptop --reason 'stolen on the train'\n  warren revoke tag:kiosk --reason replaced --dry-run",
		Args:              exactArgs("NODE or TECHNICIAN"),
		ValidArgsFunction: a.completeArgs(both(devices, technicians, after("tag:", tags))),
		RunE: func(cmd *cobra.Command, args []string) error {
			if reason == "" {
				return fault.New(fault.Invalid, "a revocation needs a reason").Try("warren revoke %s --reason TEXT", args[0])
			}
			if namesGroup(args[0]) && keepMachine {
				return fault.New(fault.Invalid, "--keep-machine goes with the name of a technician").Try("warren technicians")
			}
			if namesGroup(args[0]) {
				return a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
					return a.revokeGroup(ctx, c, args[0], reason, dry)
				})(cmd, args)
			}
			return a.revoke(cmd, &warrenv1.RevokeRequest{Target: args[0], Reason: reason, Technician: keepMachine, KeepMachine: keepMachine}, dry)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason, recorded in the log that all members hold")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would be revoked, change nothing")
	cmd.Flags().BoolVar(&keepMachine, "keep-machine", false, "revoke a technician, but not the machine that they work from")
	return cmd
}

// sayWhatOutlasts tells that a technician's changes outlast their revocation, and whether their
// machine does.
func (a *app) sayWhatOutlasts(r *warrenv1.RevokeResponse) {
	if changed := r.GetChanged(); len(changed) > 0 {
		a.say("Their latest changes to %s stay in force, and you vouch for them. If the key was stolen, check them with %s audit.", printable(fault.FirstNames(changed)), a.self())
	}
	if r.GetMachine() == nil {
		return
	}

	machine := printable(r.GetMachine().GetName())
	subject := fmt.Sprintf("%s, the machine that %s works from,", machine, printable(r.GetName()))
	if r.GetMachine().GetStays() == "" {
		a.say("%s is revoked too. With --keep-machine it stays in the mesh.", subject)
		return
	}
	because := map[string]string{
		"controller": ", because it is a controller",
		"gateway":    ", because it is a gateway",
		"store":      ", because it is a store for backups",
	}
	a.say("%s stays in the mesh%s. To remove it too: %s revoke %s --reason TEXT", subject, because[r.GetMachine().GetStays()], a.self(), machine)
}

// revokeAsPreviewed repeats a dry run in earnest. A technician's machine that the preview has spared
// stays, whatever the controllers say of it now.
func (a *app) revokeAsPreviewed(ctx context.Context, c *client.Local, req *warrenv1.RevokeRequest, preview *warrenv1.RevokeResponse) (*warrenv1.RevokeResponse, error) {
	req.DryRun = false
	req.KeepMachine = !takesMachine(preview)
	r, err := c.Node.Revoke(ctx, req)
	switch {
	case err != nil:
		return nil, err
	case req.GetKeepMachine():
		r.Machine = preview.GetMachine() // with the reason that was shown
	case !takesMachine(r):
		a.sayWhatOutlasts(&warrenv1.RevokeResponse{Name: r.GetName(), Machine: r.GetMachine()})
	}
	return r, nil
}

// takesMachine reports whether a revocation includes the machine that its technician works from.
func takesMachine(r *warrenv1.RevokeResponse) bool {
	return r.GetMachine() != nil && r.GetMachine().GetStays() == ""
}

// andMachine continues a sentence about a technician with the machine that is revoked with them.
func andMachine(r *warrenv1.RevokeResponse) string {
	return onlyIf(takesMachine(r), " and the machine "+printable(r.GetMachine().GetName()))
}

// sayWhatGoes tells whoever revokes this very machine what the mesh loses with it.
func (a *app) sayWhatGoes(r *warrenv1.RevokeResponse) {
	d, err := a.dir()
	if err != nil {
		return
	}
	h := statedir.At(d)
	m, err := h.Member()
	key, kerr := h.NodeKey()
	if err == nil && kerr == nil && key.ID().String() == r.GetId() {
		a.warnOfLoss(enrol.LastOf(h), printable(r.GetName()), printable(m.MeshName))
	}
}

// sayOnlyPoller names the sources that nothing polls without a machine, if a controller answers.
func (a *app) sayOnlyPoller(ctx context.Context, c *client.Local, machine string) {
	ctx, cancel := context.WithTimeout(ctx, waitingFor)
	defer cancel()
	all, _ := c.Sources.List(ctx, &agentlessv1.ListRequest{})
	var names []string
	for _, s := range all.GetSources() {
		if slices.Equal(s.GetPollers(), []string{machine}) {
			names = append(names, s.GetSource().GetName())
		}
	}
	if len(names) > 0 {
		a.say("warning: %s is the only poller of %s. To name another: %s sources set NAME --poller NODE", printable(machine), some(names, 0), a.self())
	}
}

// decidedWait is how long a revocation with --yes waits for the controllers to tell what stops
// with its target. Their answer is still shown if it comes later.
const decidedWait = 500 * time.Millisecond

// revoke looks the target up, asks, and revokes.
func (a *app) revoke(cmd *cobra.Command, req *warrenv1.RevokeRequest, dry bool) error {
	c, err := a.local()
	if err != nil {
		return err
	}
	defer c.Close()
	req.DryRun = true
	r, err := c.Node.Revoke(cmd.Context(), req)
	if err != nil {
		return a.orWaiting(cmd.Context(), c, err)
	}
	if !a.json {
		a.sayWhatOutlasts(r)
		a.sayWhatGoes(r)
		if r.GetKind() != "technician" {
			a.sayCustomersOf(cmd.Context(), c, r.GetId())
		}
		a.sayClientsGo(cmd.Context(), c, r)
	}
	name := technicianOf(cmd.Context(), c, r)
	said := make(chan struct{})
	target := r // r is replaced while the goroutine may still run
	var leaving leavingJSON
	go func() {
		defer close(said)
		if name != "" {
			leaving = a.sayWhatStops(cmd.Context(), c, name)
		}
		if !a.json && target.GetKind() != "technician" {
			a.sayOnlyPoller(cmd.Context(), c, target.GetName())
		}
		if !a.json && takesMachine(target) {
			a.sayOnlyPoller(cmd.Context(), c, target.GetMachine().GetName())
		}
	}()
	if a.yes && !dry {
		retry.PauseOrWake(cmd.Context(), decidedWait, said)
	} else {
		<-said
	}
	if !dry {
		if err := a.confirm(fmt.Sprintf("Revoke %s %s (%.8s)%s for good?", r.GetKind(), printable(r.GetName()), r.GetId(), andMachine(r))); err != nil {
			return err
		}
		r, err = a.revokeAsPreviewed(cmd.Context(), c, req, r)
		<-said
		if err != nil {
			return err
		}
	}
	if a.json {
		// JSON of revoke, gateway clients remove.
		return a.printJSON(newRevokedJSON(r, dry, leaving))
	}
	a.sayRevoked(r, dry)
	if d, err := c.Node.Device(cmd.Context(), &warrenv1.DeviceRequest{Device: r.GetId()}); err == nil && r.GetOutcome() != "spreading" && d.GetDevice().GetRole() == "controller" {
		a.warnOfExposedSecrets(cmd.Context(), c)
	}
	return nil
}

// technicianOf is the name of the person whom a revocation would end, if any.
func technicianOf(ctx context.Context, c *client.Local, r *warrenv1.RevokeResponse) string {
	if r.GetKind() == "node" {
		return ""
	}
	all, _ := c.Node.Technicians(ctx, &warrenv1.TechniciansRequest{})
	for _, t := range all.GetTechnicians() {
		if r.GetKind() != "technician" && t.GetNode() == r.GetName() && !t.GetRevoked() {
			return t.GetName()
		}
	}
	return r.GetName()
}

func (a *app) sayRevoked(r *warrenv1.RevokeResponse, dry bool) {
	if r.GetRemoval() && !dry {
		a.say("Removed %s (%.8s). Its name stays taken until an admin revokes it.", printable(r.GetName()), r.GetId())
		return
	}
	word := "Revoked"
	if dry {
		word = "Would revoke"
	}
	a.say("%s %s %s (%.8s)%s.", word, r.GetKind(), printable(r.GetName()), r.GetId(), andMachine(r))
	if r.GetOutcome() == "spreading" {
		a.say("No controller answers. The revocation applies on this machine and is spreading from machine to machine; the controllers record it when they are back.")
	}
}
