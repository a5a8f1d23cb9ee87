package main

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"warren/node/fault"
	"warren/node/platform"
	"warren/node/recovery"
	"warren/node/statedir"
)

func newControllersRecover(a *app) *cobra.Command {
	var recoveryFile, secretFile, from string
	var dry bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Continue with the last surviving controller",
		Long: `Continue with one surviving controller if more than half are lost for good. Run
this on the survivor with the highest revision (see warren status), while its
node is stopped. It keeps all its data and becomes the only voter; the other
controllers are removed.

Do not start the others again as they are. If one comes back, run warren leave
on it, then join with a new link.

Also run this on a controller whose disk was rolled back, so that its members
accept its older state. It then takes newer changes back from them. If they
disagree about those, --from names the member to believe.`,
		Example: "  warren down\n  warren controllers recover\n  warren up",
		Args:    noArgs,
		RunE: func(*cobra.Command, []string) error {
			if err := platform.MayBe("controller"); err != nil {
				return err
			}
			d, err := a.dir()
			if err != nil {
				return err
			}
			if _, err := statedir.At(d).Member(); errors.Is(err, fs.ErrNotExist) {
				return fault.New(fault.NotFound, "this machine is not in a mesh").Because("no-mesh").Try("--state DIR, with the folder of a controller")
			}
			release, err := platform.Lock(d)
			if err != nil {
				return err
			}
			defer release()
			key, err := recoveryKey(recoveryFile)
			if err != nil {
				return err
			}
			r, err := recovery.Survivor(statedir.At(d))
			if err != nil {
				return err
			}
			if from != "" {
				if err := r.ChooseHistory(from); err != nil {
					return err
				}
			}
			name := printable(r.Name)
			if !a.json {
				for _, name := range r.Removed() {
					a.say("%s will no longer be a controller.", printable(name))
				}
			}
			if !dry {
				if err := a.confirm(fmt.Sprintf("Continue with %s as the only controller of %s? Do this only if the others are lost for good.", name, printable(r.Mesh))); err != nil {
					return err
				}
				if err := a.unlockToRescue(&r.AdminKey, key, secretFile); err != nil {
					return err
				}
				if err := r.Run(key, slog.New(slog.DiscardHandler)); err != nil {
					return err
				}
			}
			return a.rescued(r.Mesh, r.Name, r.Removed(), dry, "recovered")
		},
	}
	cmd.Flags().StringVar(&recoveryFile, "recovery-key", "", "file with the mesh's recovery key, needed if no admin's key is on this machine")
	cmd.Flags().StringVar(&secretFile, "secret-file", "", rescueSecretHelp)
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would happen, change nothing")
	cmd.Flags().StringVar(&from, "from", "", "take newer changes only from this member, given by name or ID")
	return cmd
}

// rescued says what became of the mesh, and what is left to do.
func (a *app) rescued(mesh, name string, removed []string, dry bool, word string) error {
	if a.json {
		// JSON of controllers recover, restore.
		return a.printJSON(struct {
			Mesh string `json:"mesh"`
			Node string `json:"node"`
			// Removed names the other controllers, which are controllers no longer.
			Removed []string `json:"removed"`
			DryRun  bool     `json:"dry_run"`
		}{mesh, name, nonNil(removed), dry})
	}
	if dry {
		a.say("%s would be %s as the only controller of %s.", printable(name), word, printable(mesh))
		return nil
	}
	a.say("%s is %s as the only controller of %s.", printable(name), word, printable(mesh))
	a.say("Next: %s up", a.self())
	if len(removed) > 0 {
		a.say("Do not start these again as they are: %s. Run warren leave there, then join with a new link.", printable(strings.Join(removed, ", ")))
	}
	return nil
}

func recoveryKey(file string) (ed25519.PrivateKey, error) {
	if file == "" {
		return nil, nil
	}
	text, err := readSmall(file)
	if err != nil {
		return nil, err
	}
	return statedir.ReadRecoveryKey(text)
}

const rescueSecretHelp = "file with the passphrase of the admin's key, if it has one (default: ask)"

// unlockToRescue asks for the passphrase of an admin's key, unless the recovery key signs instead.
func (a *app) unlockToRescue(k *recovery.AdminKey, instead ed25519.PrivateKey, file string) error {
	if !k.Locked() || instead != nil {
		return nil
	}
	if file == "" && !a.interactive() {
		return fault.New(fault.Denied, "the admin's key has to sign this, and it has a passphrase").Try("--secret-file FILE, or --recovery-key FILE")
	}
	text, err := a.keyPassphrase(file, "--secret-file", "Unlock the admin's key, or stop and use --recovery-key.", false)
	if err != nil {
		return err
	}
	return k.Unlock(text)
}
