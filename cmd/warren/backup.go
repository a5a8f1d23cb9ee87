package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/rpc"
	"warren/internal/textfile"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/recovery"
	"warren/node/statedir"
)

// maxKeyFile bounds passphrase, identity and recovery key files.
const maxKeyFile = 64 << 10

func newBackup(a *app) *cobra.Command {
	var passphrase string
	var recipients []string
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up a controller to an encrypted file",
		Long: `Back up this controller to an encrypted age file, from which warren restore can
rebuild the mesh. It contains the trust log, policy, invites, join requests,
tickets and sensors' settings, this machine's key, and the key of the technician
who works from here. If that has a passphrase, it stays encrypted with it, also
after a restore.

Store the file and its passphrase separately: whoever has both can act as this
controller and its technician.`,
		Example: "  warren backup mesh.age\n  warren backup --recipient age1... mesh.age",
		Args:    exactArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := os.Lstat(args[0]); err == nil {
				return fault.New(fault.Conflict, "%s already exists", args[0]).Try("another file name")
			}
			if passphrase != "" && len(recipients) > 0 {
				return fault.New(fault.Invalid, "a backup takes a passphrase or recipients, not both").Try("only one of --passphrase-file and --recipient")
			}
			d, err := a.dir()
			if err != nil {
				return err
			}
			part, stale, err := a.snapshot(cmd)
			if err != nil {
				return err
			}
			b, err := recovery.Complete(statedir.At(d), part)
			if err != nil {
				return err
			}
			locks := recovery.Locks{Recipients: recipients}
			if len(recipients) == 0 {
				if locks.Passphrase, err = a.passphrase(passphrase, true); err != nil {
					return err
				}
			}
			file, err := locks.Write(b)
			if err != nil {
				return err
			}
			if err := platform.WriteSecret(args[0], file); err != nil {
				return err
			}
			for _, omission := range recovery.Omissions(b) {
				a.say("warning: %s", omission)
			}
			if a.json {
				// JSON of backup.
				return a.printJSON(struct {
					File  string `json:"file"`
					Mesh  string `json:"mesh"`
					Node  string `json:"node"`
					Bytes int    `json:"bytes"`
					// Stale means that there was no leader, so the latest changes may be missing.
					Stale bool `json:"stale"`
				}{args[0], b.GetMeshName(), b.GetName(), len(file), stale})
			}
			if stale {
				a.say("warning: no controller leads, so the latest changes may be missing")
			}
			a.say("Backed up controller %s of mesh %s to %s (%s).", printable(b.GetName()), printable(b.GetMeshName()), args[0], size(uint64(len(file))))
			a.say("Whoever can open this file can act as the controller%s.", map[bool]string{true: " and its technician"}[len(b.GetTechnicianKey()) > 0])
			return nil
		},
	}
	cmd.Flags().StringVar(&passphrase, "passphrase-file", "", "file whose first line is the passphrase (default: ask)")
	cmd.Flags().StringArrayVar(&recipients, "recipient", nil, "encrypt for this age recipient instead of a passphrase; repeatable")
	return cmd
}

// snapshot fetches the node's part of a backup.
func (a *app) snapshot(cmd *cobra.Command) (part []byte, stale bool, err error) {
	c, err := a.local()
	if err != nil {
		return nil, false, err
	}
	defer c.Close()
	stream, err := rpc.Open(c.Controllers.Snapshot(cmd.Context(), &warrenv1.SnapshotRequest{}))
	if err != nil {
		return nil, false, err
	}
	defer stream.Close()
	for stream.Receive() {
		part = append(part, stream.Msg().GetData()...)
		stale = stream.Msg().GetStale()
	}
	return part, stale, stream.Err()
}

// passphrase reads one from a file, or asks for it; twice where a slip of the
// finger would lock the file for good.
func (a *app) passphrase(file string, twice bool) (string, error) {
	if file != "" {
		text, _, err := readPassphrase(file, twice)
		return text, err
	}
	if !a.interactive() {
		return "", fault.New(fault.Invalid, "this needs a passphrase, and there is no terminal to ask on").Try("--passphrase-file FILE")
	}
	text, err := a.askPassphrase("Passphrase: ")
	if err != nil {
		return "", err
	}
	if text == "" {
		return "", fault.New(fault.Invalid, "an empty passphrase protects nothing").Try("a few words")
	}
	if twice {
		again, err := a.askPassphrase("Repeat the passphrase: ")
		if err != nil {
			return "", err
		}
		if again != text {
			return "", fault.New(fault.Invalid, "the two passphrases differ").Try("again")
		}
	}
	return text, nil
}

// readPassphrase returns the first line of a file, as text and as the bytes that the file has. Only
// a new passphrase has to be text, since a stored key or backup may be sealed with any bytes.
func readPassphrase(file string, isNew bool) (text, undecoded string, err error) {
	content, err := readSmall(file)
	if err == nil && isNew {
		_, err = decodeFile(file, content)
	}
	if err != nil {
		return "", "", err
	}

	if text = firstLineOf(textfile.DecodeLenient(content)); text == "" {
		return "", "", fault.New(fault.Invalid, "%s has no passphrase in its first line", file).Try("write one there")
	}
	return text, firstLineOf(content), nil
}

func firstLineOf(content []byte) string {
	line, _, _ := strings.Cut(string(content), "\n")
	return strings.TrimSuffix(line, "\r")
}

// unseen reads a line that the terminal does not show. Whatever signal ends this
// process meanwhile leaves a terminal that shows again what is typed.
func (a *app) unseen() ([]byte, error) {
	fd := int(a.in.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return nil, err
	}
	heard := make(chan os.Signal, 1)
	notifyEnds(heard)
	defer signal.Stop(heard)
	var text []byte
	read := make(chan error, 1)
	go func() { // ends with the process at the latest: a blocked read cannot be called back
		line, err := term.ReadPassword(fd)
		text = line
		read <- err
	}()
	select {
	case err := <-read:
		return text, err
	case s := <-heard:
		return nil, errors.Join(exitCode(128+signalNumber(s)), term.Restore(fd, before))
	}
}

// readSmall reads a file that a person keeps a key or passphrase in.
func readSmall(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, unread(path, err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxKeyFile+1))
	if err != nil {
		return nil, unread(path, err)
	}
	if len(text) > maxKeyFile {
		return nil, fault.New(fault.Invalid, "%s is too large for a key or passphrase", path).Try("another file")
	}
	return text, nil
}

func newRestore(a *app) *cobra.Command {
	var passphrase, identity, recoveryFile, secretFile string
	var dry, discardNewer bool
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Rebuild the mesh from a backup",
		Long: `Rebuild the mesh from a backup, on a new machine or on the old one after its
state folder was lost. This machine becomes the controller that was backed up,
and the only one: the others are removed and must not be started again as they
are.

At its start the controller takes back from its members what was signed since
the backup: machines, people, revocations, tags, sites, the policy, secrets and
the register. Other changes since then are lost. It takes no change until most
members have answered, or you run warren controllers give-up. With
--discard-newer the mesh goes back to the backup on purpose, and only
revocations and a replaced recovery key stay.

Do not restore while more than half of the controllers are running. Add a new
one instead: warren controllers add.

Next: start the node with warren up.`,
		Example: "  warren restore mesh.age\n  warren restore --identity key.txt mesh.age",
		Args:    exactArgs("FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := platform.MayBe("controller"); err != nil {
				return err
			}
			if err := enrol.MayBeFirstController(); err != nil {
				return err
			}
			d, err := a.dir()
			if err != nil {
				return err
			}
			if err := enrol.Unclaimed(statedir.At(d)); err != nil {
				return err
			}
			key, err := recoveryKey(recoveryFile)
			if err != nil {
				return err
			}
			r, err := a.openBackup(args[0], passphrase, identity, recoveryFile)
			if err != nil {
				return err
			}
			if !a.json {
				a.say("Backup of mesh %s, made on controller %s at %s.", printable(r.Mesh), printable(r.Name), clock(r.Made))
				for _, name := range r.Removed() {
					a.say("%s will no longer be a controller.", printable(name))
				}
			}
			for _, omission := range r.Omissions() {
				a.say("warning: %s", omission)
			}
			r.DiscardNewer = discardNewer
			a.sayLosses(r)
			if !dry {
				if err := a.confirm(fmt.Sprintf("Make this machine %s, the only controller?", printable(r.Name))); err != nil {
					return err
				}
				if err := a.unlockToRescue(&r.AdminKey, key, secretFile); err != nil {
					return err
				}
				release, err := lockNew(d)
				if err != nil {
					return err
				}
				defer release()
				if err := enrol.Unclaimed(statedir.At(d)); err != nil {
					return err
				}
				if err := r.Run(statedir.At(d), key, platform.CallerUID(), slog.New(slog.DiscardHandler)); err != nil {
					return err
				}
			}
			return a.rescued(r.Mesh, r.Name, r.Removed(), dry, "restored")
		},
	}
	f := cmd.Flags()
	f.StringVar(&passphrase, "passphrase-file", "", "file whose first line is the passphrase (default: ask)")
	f.StringVar(&identity, "identity", "", "age identity file, for a backup made with --recipient or from a store")
	f.StringVar(&recoveryFile, "recovery-key", "", "file with the mesh's recovery key, needed if the backup has no admin's key")
	f.StringVar(&secretFile, "secret-file", "", rescueSecretHelp)
	f.BoolVar(&dry, "dry-run", false, "verify the backup and show what would happen, change nothing")
	f.BoolVar(&discardNewer, "discard-newer", false, "give up what was signed since the backup, except for revocations")
	return cmd
}

// sayLosses says what a restore may lose.
func (a *app) sayLosses(r *recovery.Restoration) {
	if !a.json {
		if r.DiscardNewer {
			a.say("Newer changes to machines, people, tags, sites and the policy will be lost, and newer machines have to join again. So will newer secrets and rows of the register, also in technicians' copies.")
			a.say("Revoked people, machines and invites stay revoked, and a replaced recovery key stays replaced.")
		} else {
			a.say("Members will bring back newer machines, people, revocations, tags, sites and the policy, and technicians' machines newer secrets and rows of the register.")
		}
		a.say("The controller takes no change, join or renewal until most members have answered. If they are lost, give up on them: %s controllers give-up", a.self())
		a.say("Newer invites and changes to jobs, rules, sources, backup plans and tickets are lost, as are newer audit records of sessions.")
	}
	if r.LeavesNoAdmin() {
		a.say("warning: no admin's key survives: the admins worked from controllers, and this backup has none of their keys. Once the node is up, appoint an admin: %s technicians recover NAME --recovery-key FILE", a.self())
	}
	if old := r.DropCopies(); len(old) > 0 && !r.DiscardNewer {
		a.say("warning: as far as the backup knows, the version of warren on %s drops its newer secrets and rows of the register. Upgrade or stop it there before you start this controller.", printable(fault.FirstNames(old)))
	}
}

func (a *app) openBackup(file, passphrase, identity, recoveryFile string) (*recovery.Restoration, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, unread(file, err)
	}
	var keys recovery.Keys
	switch {
	case identity != "":
		if keys.Identities, err = readSmall(identity); err != nil {
			return nil, err
		}
		keys.Identities = textfile.DecodeLenient(keys.Identities)
	case !bytes.HasPrefix(raw, []byte("age-encryption.org/")):
		return nil, fault.New(fault.Invalid, "%s is not a warren backup", file).Try("a file that warren backup wrote")
	case !recovery.NeedsPassphrase(raw) && recoveryFile != "":
		if keys.Identities, err = recoveryIdentity(recoveryFile); err != nil {
			return nil, err
		}
	case !recovery.NeedsPassphrase(raw):
		return nil, fault.New(fault.Invalid, "this backup was made for an age recipient").Try("--identity FILE, or --recovery-key FILE for one from a store")
	case passphrase != "":
		if keys.Passphrase, keys.Undecoded, err = readPassphrase(passphrase, false); err != nil {
			return nil, err
		}
	default:
		if keys.Passphrase, err = a.passphrase("", false); err != nil {
			return nil, err
		}
	}
	return keys.Read(raw)
}
