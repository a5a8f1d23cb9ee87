package main

import (
	"context"
	"crypto/ed25519"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	customerv1 "warren/api/warren/customer/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

// recoverySeed returns nil without a file. The node refuses that with a hint.
func recoverySeed(file string) ([]byte, error) {
	key, err := recoveryKey(file)
	if key == nil {
		return nil, err
	}
	return key.Seed(), nil
}

func newTechniciansRecover(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover NAME",
		Short: "Appoint an admin with the recovery key",
		Long: `Make a new key on this machine, and appoint NAME as an admin with it. Run this
when no admin's key is left, on a member from which nobody works. A controller
has to be up. Every admin sees the appointment in warren status for 30 days.

If a key was stolen, name its owner with --revoke, or the thief could revoke the
new admin. The machine that they work from is revoked too, unless it is a
controller, a gateway or a store for backups, or with --keep-machine.

A key that this machine has lost is always revoked, and NAME takes over the
jobs, backup plans and other standing work that it had signed.`,
		Example: "  warren technicians recover anna --recovery-key recovery.txt\n  warren technicians recover anna --recovery-key recovery.txt --revoke anna",
		Args:    exactArgs("NAME"),
	}
	file := cmd.Flags().String("recovery-key", "", "file with the mesh's recovery key")
	revoke := cmd.Flags().StringSlice("revoke", nil, "technician whose key is lost or stolen; repeatable")
	keepMachine := cmd.Flags().Bool("keep-machine", false, "leave the machines of those whom --revoke names in the mesh")
	dry := cmd.Flags().Bool("dry-run", false, "check the key and show what would happen, change nothing")
	_ = cmd.RegisterFlagCompletionFunc("revoke", func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		return technicians(a.names(cmd.Context())), cobra.ShellCompDirectiveNoFileComp
	})

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		seed, err := recoverySeed(*file)
		if err != nil {
			return err
		}
		req := &warrenv1.RecoverRequest{
			Name: validText(args[0]), Recovery: seed, Revoke: mapped(*revoke, validText), KeepMachine: *keepMachine, Uid: int64(platform.CallerUID()),
		}
		return a.recoverAdmin(ctx, c, req, *dry)
	})
	return cmd
}

func (a *app) recoverAdmin(ctx context.Context, c *client.Local, req *warrenv1.RecoverRequest, dry bool) error {
	// A lost key is not revoked before the controller has taken back what it has signed. A stolen
	// one is revoked at once.
	if !dry && len(req.GetRevoke()) == 0 {
		if err := awaitRestoredController(ctx, c, req.GetRecovery()); err != nil {
			return err
		}
	}
	// A restored controller answers this only once it has caught up with its members.
	_, _ = c.Policy.Get(ctx, &warrenv1.GetPolicyRequest{})

	req.DryRun = true
	r, err := c.Keys.Recover(ctx, req)
	if err != nil {
		return err
	}
	a.previewRecovery(ctx, c, req.GetName(), r)

	if !dry {
		if err := a.confirm("Appoint " + req.GetName() + " as an admin?"); err != nil {
			return err
		}
		req.DryRun = false
		preview := r
		if r, err = c.Keys.Recover(ctx, req); err != nil {
			return err
		}
		a.say("%s is an admin now. Take the recovery key off this machine again.", req.GetName())
		err = a.revokeWorkplaces(ctx, c, preview)
		a.finishRecovery(ctx, c, r)
		if err != nil {
			return err
		}
	}
	if !a.json {
		return nil
	}

	revoked := mapped(r.GetRevoked(), (*warrenv1.RevokeResponse).GetName)
	if r.GetLost() != nil {
		revoked = append(revoked, r.GetLost().GetName())
	}
	// JSON of technicians recover.
	return a.printJSON(map[string]any{"name": req.GetName(), "revoked": nonNil(revoked), "other_admins": nonNil(r.GetOtherAdmins()), "dry_run": dry})
}

func (a *app) previewRecovery(ctx context.Context, c *client.Local, name string, r *warrenv1.RecoverResponse) {
	a.say("The recovery key is valid. %s will be an admin who works from this machine.", name)
	if lost := r.GetLost(); lost != nil {
		a.say("This machine has lost the key of %s. That key will be revoked, and %s takes over its standing work.", lost.GetName(), name)
	}
	for _, who := range r.GetRevoked() {
		a.say("The key of %s will be revoked. The jobs, backup plans and stores that it has signed stop, and secrets that only it can open are lost, unless they are sealed to the recovery key. They are listed afterwards.", who.GetName())
		a.sayWhatOutlasts(who)
	}
	for _, who := range r.GetRevokedBefore() {
		a.sayWhatOutlasts(&warrenv1.RevokeResponse{Name: who.GetName(), Machine: who.GetMachine()})
	}
	for _, keys := range r.GetKeys() {
		a.say("warning: a grant names this machine, so %s. Choose another member, or take the name out of the grant afterwards.", printable(keys.GetText()))
	}
	if others := r.GetOtherAdmins(); len(others) > 0 {
		a.say("These stay admins: %s. Name with --revoke anybody whom you do not trust.", strings.Join(others, ", "))
	}

	status, _ := c.Node.Status(ctx, &warrenv1.StatusRequest{})
	if status.GetPeersTotal() > 0 && status.GetPeersOnline() == 0 {
		a.say("warning: no other member is online. A restored controller appoints nobody until most members have answered, or you give up on them with warren controllers give-up.")
		a.say("If this controller has a new address, run warren controllers find HOST:PORT on the members first.")
	}
}

// revokeWorkplaces has the new admin revoke the machines that the preview did not spare.
func (a *app) revokeWorkplaces(ctx context.Context, c *client.Local, preview *warrenv1.RecoverResponse) (failed error) {
	for _, who := range slices.Concat(preview.GetRevoked(), preview.GetRevokedBefore()) {
		if !takesMachine(who) {
			continue
		}
		machine := who.GetMachine()
		r, err := c.Node.Revoke(ctx, &warrenv1.RevokeRequest{Target: machine.GetId(), Reason: "lost or stolen"})
		if err != nil {
			failed = fault.New(fault.KindOf(err), "%s is still a member: %w", machine.GetName(), err).Try("warren revoke %.8s --reason TEXT", machine.GetId())
			continue
		}
		a.sayRevoked(r, false)
	}
	return failed
}

// finishRecovery takes over the work of the lost key. What a stolen key has signed needs a look first.
func (a *app) finishRecovery(ctx context.Context, c *client.Local, r *warrenv1.RecoverResponse) {
	former := slices.Concat(r.GetRevoked(), r.GetRevokedBefore())
	if lost := r.GetLost(); lost != nil {
		former = append(former, lost)
		if err := a.takeOverAll(ctx, c, lost.GetId()); err != nil {
			a.say("warning: not all work of %s was taken over: %s", lost.GetName(), printable(fault.Of(err).Message))
		}
	}

	for _, who := range former {
		all, unknown := standing(ctx, c, who.GetId())
		a.sayStanding("the old key of "+who.GetName(), all, unknown)
		if unknown != nil || len(workIn(all)) > 0 { // the ID stays right if somebody else has the name now
			a.say("Check them. To sign them anew as yours: %s technicians remove %.16s --take-over", a.self(), who.GetId())
		}
		a.saySecretsKnownTo(ctx, c, who.GetName())
	}
}

func (a *app) takeOverAll(ctx context.Context, c *client.Local, technician string) error {
	all, err := c.Offboarding.HandOver(ctx, &customerv1.HandOverRequest{Technician: technician, DryRun: true})
	if err != nil {
		return err
	}
	done, err := c.Offboarding.HandOver(ctx, &customerv1.HandOverRequest{Technician: technician, Take: mapped(workIn(all), (*endedItem).GetId)})
	if err != nil {
		return err
	}

	for _, it := range workIn(done) {
		if it.GetError() != "" {
			return fault.New(fault.Conflict, "%s %s: %s", it.GetKind(), it.GetName(), it.GetError())
		}
		a.say("Took over %s %s.", it.GetKind(), printable(it.GetName()))
	}
	return nil
}

func newTechniciansReplaceRecoveryKey(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replace-recovery-key FILE",
		Short: "Replace the mesh's recovery key",
		Long: `Write a new recovery key to FILE, and make the old one invalid. This needs an
admin and the old key together. FILE has to be new, and outside the state
folder.

Backups that were made before still open with the old key, and only with that or
an admin's key. The secrets that are sealed to the old key are listed, and have
to be sealed again.`,
		Example: "  warren technicians replace-recovery-key new.txt --recovery-key recovery.txt",
		Args:    exactArgs("FILE"),
	}
	oldFile := cmd.Flags().String("recovery-key", "", "file with the old recovery key")
	dry := cmd.Flags().Bool("dry-run", false, "check that it is possible, change nothing")

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		seed, err := recoverySeed(*oldFile)
		if err != nil {
			return err
		}
		secrets, err := a.replaceRecoveryKey(ctx, c, seed, args[0], *dry)
		if err != nil || !a.json {
			return err
		}
		// JSON of technicians replace-recovery-key: `secrets` names the secrets that have to be sealed again.
		return a.printJSON(map[string]any{"file": args[0], "dry_run": *dry, "secrets": nonNil(secrets)})
	})
	return cmd
}

// replaceRecoveryKey returns the names of the secrets that have to be sealed again.
func (a *app) replaceRecoveryKey(ctx context.Context, c *client.Local, oldSeed []byte, file string, dry bool) (secrets []string, _ error) {
	state, err := a.dir()
	if err != nil {
		return nil, err
	}
	if err := checkRecoveryFile(file, state); err != nil {
		return nil, err
	}
	r, err := c.Keys.ReplaceRecoveryKey(ctx, &warrenv1.ReplaceRecoveryKeyRequest{Recovery: oldSeed, DryRun: true})
	if err != nil {
		return nil, err
	}
	a.say("Older backups still open with the old key, and not with the new one.")
	a.say("Each admin who has a passphrase has to set it again. Until then only the old key resets a forgotten one.")
	secrets = a.saySecretsToSealAgain(ctx, c)
	if dry {
		a.say("Would write a new recovery key to %s.", file)
		return secrets, nil
	}
	if err := a.confirm("Replace the recovery key?"); err != nil {
		return nil, err
	}

	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	if err := platform.HandOverSecret(file, statedir.RecoveryText(r.GetMesh(), r.GetMeshId(), key)); err != nil {
		return nil, err
	}
	if _, err := c.Keys.ReplaceRecoveryKey(ctx, &warrenv1.ReplaceRecoveryKeyRequest{Recovery: oldSeed, Next: public}); err != nil {
		a.say("Keep both keys for now. If the next attempt says that the old key was replaced, the one in %s is valid.", file)
		return nil, err
	}
	a.say("The new recovery key is in %s. Move it off this machine: whoever has it controls the mesh.", file)
	a.say("Keep the old key until the secrets are sealed again, and %s status shows a backup that is newer than this change.", a.self())
	return secrets, nil
}
