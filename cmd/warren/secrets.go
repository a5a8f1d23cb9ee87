package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/internal/textfile"
	"warren/node/client"
	"warren/node/fault"
)

type sealedSecretJSON struct {
	Name     string `json:"name"`
	Customer string `json:"customer"`
	// Component is the ID of a component of the register.
	Component string   `json:"component"`
	Note      string   `json:"note"`
	Readers   []string `json:"readers"`
	// Needs is how many readers it takes to open the secret.
	Needs uint32 `json:"needs"`
	// ExposedTo names those who could read the password and have lost their access.
	ExposedTo []string `json:"exposed_to"`
	Author    string   `json:"author"`
	Changed   string   `json:"changed"`
	// Recovery is `sealed` if [the recovery key](secrets.md#the-recovery-key) opens the secret, `replaced` if an
	// earlier recovery key does, `pending` if it is not sealed to that key yet, and empty if it is not meant for
	// it.
	Recovery string `json:"recovery"`
	// LostAs names [a version that a restore has lost](controllers.md#secrets-and-the-register), whose password
	// may be the right one.
	LostAs string `json:"lost_as"`
}

func sealedSecretOf(s *continuityv1.Secret) sealedSecretJSON {
	return sealedSecretJSON{
		s.GetName(), s.GetCustomer(), s.GetComponent(), s.GetNote(), nonNil(s.GetReaders()), s.GetNeeds(), nonNil(s.GetExposedTo()),
		s.GetAuthor(), stamp(millis(s.GetChanged())), s.GetRecovery(), s.GetLostAs(),
	}
}

func openersOf(s *continuityv1.Secret) string {
	return onlyIf(s.GetNeeds() > 1, fmt.Sprintf("%d of ", s.GetNeeds())) + cmp.Or(strings.Join(s.GetReaders(), ", "), "nobody")
}

func newSecrets(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "secrets",
		Short: "List passwords that are sealed to technicians",
		Long: `List the passwords of customers and components, and who can open each. They are
sealed to people, so controllers cannot read them, and they open from this
machine's copy while no controller answers. A password is marked to be changed
while somebody who has lost their access could read it.`,
		Example: "  warren secrets\n  warren secrets --known-to anna\n  warren secrets open acme-router",
		Args:    noArgs,
	}
	customer := a.registerCustomerFlag(cmd)
	knownTo := cmd.Flags().String("known-to", "", "only those whose password this technician could read")
	a.completeFlag(cmd, "known-to", technicians)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		r, err := c.Secrets.List(ctx, &continuityv1.ListSecretsRequest{Customer: validText(*customer), KnownTo: validText(*knownTo)})
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		a.warnOfLostVersions(r.GetFreshness().GetUnheard(), "")
		switch {
		case a.json:
			// JSON of secrets.
			return a.printJSON(nonNil(mapped(r.GetSecrets(), sealedSecretOf)))
		case len(r.GetSecrets()) == 0:
			a.say("No secret was found. To add one: %s secrets add NAME", a.self())
			return nil
		}
		a.sayPendingSecrets(r.GetSecrets())
		return a.table([]string{"NAME", "CUSTOMER", "COMPONENT", "OPENED BY", "NOTE", "STATE", "RECOVERY KEY"}, mapped(r.GetSecrets(), func(s *continuityv1.Secret) []string {
			state := onlyIf(len(s.GetExposedTo()) > 0, "to be changed: known to "+strings.Join(s.GetExposedTo(), ", "))
			if s.GetRecovery() == "replaced" {
				state = "to be sealed again" + onlyIf(state != "", "; "+state)
			}
			if s.GetLostAs() != "" {
				state = "to be compared with " + s.GetLostAs() + onlyIf(state != "", "; "+state)
			}
			if len(s.GetReaders()) < max(1, int(s.GetNeeds())) {
				state = "too few readers are left" + onlyIf(state != "", "; "+state)
			}
			return []string{s.GetName(), dash(s.GetCustomer()), dash(cmp.Or(s.GetComponentName(), s.GetComponent())), openersOf(s), dash(s.GetNote()), cmp.Or(state, "ok"), recoveryCell(s)}
		}))
	})
	cmd.AddCommand(newSecretsAdd(a), newSecretsSet(a), newSecretsOpen(a), newSecretsShare(a), newSecretsRemove(a))
	for _, sub := range cmd.Commands() {
		sub.Args, sub.ValidArgsFunction = exactArgs("NAME"), a.completing(func(ctx context.Context, c *client.Local) []string {
			r, _ := c.Secrets.List(ctx, &continuityv1.ListSecretsRequest{})
			return mapped(r.GetSecrets(), (*continuityv1.Secret).GetName)
		})
	}
	return cmd
}

func newSecretsAdd(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Seal a password to the people who may read it",
		Long: `Seal a password to the technicians that --reader names, or else to you. Admins
can read it only if they are named. With --needs it is a break-glass secret,
which takes that many of its readers together. The name and the note are not
encrypted.

The mesh's recovery key opens the secret too, unless you give --no-recovery or
that key still lies on a controller. It opens a break-glass secret only with
--recovery.`,
		Example: `  warren secrets add acme-router --customer acme --reader anna --reader ben
  warren secrets add root --needs 2 --reader anna,ben,cem --secret-file root.txt`,
	}
	return a.savingSecret(cmd, a.registerCustomerFlag(cmd))
}

func newSecretsSet(a *app) *cobra.Command {
	return a.savingSecret(&cobra.Command{
		Use:   "set NAME",
		Short: "Change a secret's password or readers",
		Long: `Change a secret that you wrote last, or as an admin any. Without flags it asks
for the new password. Readers who have lost their access are left out.

--reader replaces all readers. To keep the password meanwhile you have to be
able to open it alone, or give --recovery-key; otherwise give a new one.

After the recovery key was replaced, --recovery seals the secret to the new one.
If you are no reader, give --recovery-key with the old key.`,
		Example: "  warren secrets set acme-router\n  warren secrets set acme-router --reader anna,cem",
	}, nil)
}

// savingSecret completes secrets add, or secrets set where customer is nil.
func (a *app) savingSecret(cmd *cobra.Command, customer *string) *cobra.Command {
	req, f := &continuityv1.SaveSecretRequest{Create: customer != nil}, cmd.Flags()
	readers := f.StringSlice("reader", nil, "technician who may read it; repeatable")
	f.Uint32Var(&req.Needs, "needs", 0, "how many readers it takes to open it (default: 1 for a new secret)")
	component := f.String("component", "", "the component of the register that it belongs to")
	note := f.String("note", "", "a line in the clear, such as the user name")
	file := f.String("secret-file", "", "a file with the password; - is standard input (default: ask)")
	readRecoveryFlags := addRecoveryFlags(cmd, req)
	a.completeFlag(cmd, "reader", technicians)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		req.Name = validText(args[0])
		req.Readers = mapped(*readers, validText)
		if customer != nil {
			req.Customer = validText(*customer)
		}
		if f.Changed("component") {
			req.Component = new(validText(*component))
		}
		if f.Changed("note") {
			req.Note = new(validText(*note))
		}
		if err := readRecoveryFlags(); err != nil {
			return err
		}
		if req.GetCreate() || *file != "" || !slices.ContainsFunc([]string{"reader", "needs", "component", "note", "recovery", "no-recovery", "recovery-key"}, f.Changed) {
			if req.Password, err = a.passwordToSeal(*file); err != nil {
				return err
			}
		}
		s, err := c.Secrets.Save(ctx, req)
		a.warnOfLosingSecret(s)
		a.warnOfLostVersions(s.GetUnheard(), "")
		switch {
		case err != nil:
			return err
		case a.json:
			// JSON of secrets add, secrets set.
			return a.printJSON(sealedSecretOf(s))
		}
		a.say("Saved %s. It can be opened by %s%s.", s.GetName(), printable(openersOf(s)), onlyIf(s.GetRecovery() == "sealed", ", or with the recovery key"))
		if len(s.GetExposedTo()) > 0 {
			a.say("The password still has to be changed: it is known to %s.", printable(strings.Join(s.GetExposedTo(), ", ")))
		}
		return nil
	})
	return cmd
}

func (a *app) passwordToSeal(file string) (string, error) {
	var text []byte
	var err error
	switch {
	case file != "":
		text, err = a.readSecretText(file)
	case a.interactive():
		fmt.Fprint(a.err, "Password: ")
		text, err = a.unseenText()
		fmt.Fprintln(a.err)
	default:
		err = fault.New(fault.Invalid, "this needs the password, and there is no terminal to ask on").Try("--secret-file FILE")
	}
	_, isNotText := errors.AsType[*textfile.Error](err)
	if isNotText || err == nil && (len(text) == 0 || !utf8.Valid(text)) {
		err = fault.New(fault.Invalid, "the password is empty, or not text in UTF-8").Try("save the file as UTF-8, or a binary key as base64")
	}
	return string(text), err
}

func newSecretsOpen(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "open NAME",
		Short: "Print a password",
		Long: `Print a password that is sealed to you. This needs no controller, and is in the
audit log once one answers. A break-glass secret also needs the shares that
other holders have made for you with warren secrets share.

With --recovery-key it opens any secret that is sealed to the recovery key.`,
		Example: "  warren secrets open acme-router\n  warren secrets open root --share share:root:ben:... --reason 'server is down'",
	}
	shares := cmd.Flags().StringArray("share", nil, "the line that another holder has made for you; repeatable")
	keyFile := cmd.Flags().String("recovery-key", "", "file with the mesh's recovery key, to open it with that")
	return a.revealing(cmd, "password", func(ctx context.Context, c *client.Local, req *continuityv1.SecretRequest) (_ *continuityv1.SecretText, err error) {
		if req.RecoveryKey, err = recoverySeed(*keyFile); err != nil {
			return nil, err
		}
		req.Shares = mapped(*shares, validText)
		return c.Secrets.Open(ctx, req)
	})
}

func newSecretsShare(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "share NAME",
		Short: "Pass your share of a break-glass secret to another holder",
		Long: `Print your share of a break-glass secret as a line that only the holder in --to
can use. Send it in any way; this needs no controller. The line works until the
password is changed, and the audit log records that you made it.`,
		Example: "  warren secrets share root --to anna --reason 'server is down'",
	}
	to := cmd.Flags().String("to", "", "the holder who is to open the secret")
	a.completeFlag(cmd, "to", technicians)
	return a.revealing(cmd, "share", func(ctx context.Context, c *client.Local, req *continuityv1.SecretRequest) (*continuityv1.SecretText, error) {
		req.To = validText(*to)
		if req.GetTo() == "" {
			return nil, fault.New(fault.Invalid, "--to is missing: who is to open the secret?").Try("--to NAME")
		}
		return c.Secrets.Share(ctx, req)
	})
}

// revealing completes a command that prints the text which ask gives. key names it in JSON.
func (a *app) revealing(cmd *cobra.Command, key string, ask func(context.Context, *client.Local, *continuityv1.SecretRequest) (*continuityv1.SecretText, error)) *cobra.Command {
	reason := cmd.Flags().String("reason", "", "reason, recorded in the audit log")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		r, err := ask(ctx, c, &continuityv1.SecretRequest{Name: validText(args[0]), Reason: validText(*reason)})
		if err != nil {
			return err
		}
		a.sayFreshness(r.GetFreshness())
		a.warnOfLostVersions(r.GetFreshness().GetUnheard(), r.GetLostAs())
		if a.json {
			// JSON of secrets open, secrets share: The key `*` is `password` for `secrets open`, and `share` for
			// `secrets share`.
			return a.printJSON(map[string]string{"name": args[0], key: r.GetText()})
		}
		// The output always ends its last line: earlier releases stored a key's file without that line end,
		// and ssh refuses a key that lacks it.
		lines := strings.Split(strings.TrimSuffix(r.GetText(), "\n"), "\n")
		if columns(a.out) > 0 { // a pipe gets the lines unchanged
			lines = mapped(lines, func(line string) string { return printable(strings.TrimSuffix(line, "\r")) })
		}
		return writeLines(a.out, lines)
	})
	return cmd
}

func newSecretsRemove(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "remove NAME",
		Short:   "Remove a secret",
		Long:    "Remove a secret that you wrote last, or as an admin any. Each technician's\nmachine drops its copy when it next reaches a controller.",
		Example: "  warren secrets remove acme-router",
	}
	dry := cmd.Flags().Bool("dry-run", false, "show what would be removed, change nothing")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		var s *continuityv1.Secret
		return a.removing(*dry, func(dry bool) (_ string, err error) {
			s, err = c.Secrets.Remove(ctx, &continuityv1.SecretRequest{Name: validText(args[0]), DryRun: dry})
			return "the secret " + s.GetName(), err
		}, func() any {
			// JSON of secrets remove.
			return struct {
				sealedSecretJSON
				DryRun bool `json:"dry_run"`
			}{sealedSecretOf(s), *dry}
		})
	})
	return cmd
}

// knownSecretsJSON names the secrets that a leaving technician could read, and those of them that nobody
// can open afterwards.
type knownSecretsJSON struct {
	// Secrets names the secrets that the technician could read.
	Secrets []string `json:"secrets,omitempty"`
	// Unreadable names those of them that are left with too few readers, and that the recovery key does not open
	// either.
	Unreadable []string `json:"unreadable_secrets,omitempty"`
}

// saySecretsKnownTo lists the passwords to change when a technician leaves, alone or in a group.
func (a *app) saySecretsKnownTo(ctx context.Context, c *client.Local, technician string, group ...string) knownSecretsJSON {
	ctx, cancel := context.WithTimeout(ctx, standingWait)
	defer cancel()
	r, err := c.Secrets.List(ctx, &continuityv1.ListSecretsRequest{KnownTo: validText(technician)})
	name := printable(technician)
	switch {
	case err != nil:
		a.say("It is not known which secrets %s could read: %s", name, printable(fault.Of(err).Message))
	case len(r.GetSecrets()) > 0:
		a.say("%s could read these secrets. Change each password, and enter it with %s secrets set NAME:", name, a.self())
		a.sayEach(layOut(mapped(r.GetSecrets(), func(s *continuityv1.Secret) []string {
			return []string{s.GetName(), s.GetCustomer(), onlyIf(s.GetNeeds() > 1, "break-glass"), s.GetNote()}
		}), 0))
	}
	if r.GetFreshness().GetStale() != "" {
		a.say("They may know secrets that this machine's copy lacks. To check later: %s secrets --known-to %s", a.self(), name)
	}

	unreadable := a.sayUnreadable(r.GetSecrets(), technician, group)
	return knownSecretsJSON{mapped(r.GetSecrets(), (*continuityv1.Secret).GetName), unreadable}
}

// sayUnreadable lists the secrets that have too few readers without a technician and their group. It returns
// those that the recovery key does not open either.
func (a *app) sayUnreadable(secrets []*continuityv1.Secret, technician string, group []string) []string {
	leaves := func(reader string) bool { return reader == technician || slices.Contains(group, reader) }
	var atRisk, lost, recoverable []string
	for _, s := range secrets {
		staying := slices.DeleteFunc(slices.Clone(s.GetReaders()), leaves)
		switch needs := int(s.GetNeeds()); {
		case len(staying) < needs && isRecoverable(s):
			recoverable = append(recoverable, s.GetName())
		case len(s.GetReaders()) < needs:
			lost = append(lost, s.GetName())
		case len(staying) < needs:
			atRisk = append(atRisk, s.GetName())
		}
	}

	set := a.self() + " secrets set NAME --reader NAMES"
	if len(recoverable) > 0 {
		a.say("Without %s, only the recovery key opens these secrets: %s", printable(technician), printable(strings.Join(recoverable, ", ")))
		a.say("To give each new readers: %s --recovery-key FILE", set)
	}
	if len(atRisk) > 0 {
		a.say("Without %s, nobody can open these secrets: %s", printable(technician), printable(strings.Join(atRisk, ", ")))
		a.say("Have them hand each over first: %s", set)
		a.say("If it is break-glass or somebody else wrote it, have them open it, and run that yourself with --secret-file FILE.")
	}
	if len(lost) > 0 {
		a.say("Nobody can open these secrets any more: %s", printable(strings.Join(lost, ", ")))
		a.say("Reset each password on its system, then: %s --needs N --secret-file FILE", set)
	}

	return append(atRisk, lost...)
}
