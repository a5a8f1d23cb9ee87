package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	continuityv1 "warren/api/warren/continuity/v1"
	"warren/node/client"
	"warren/node/fault"
)

// recoveryCell says in the list of secrets whether the recovery key opens one.
func recoveryCell(s *continuityv1.Secret) string {
	switch s.GetRecovery() {
	case "":
		return "no"
	case "sealed":
		return "yes"
	case "pending":
		return "not yet"
	}
	return s.GetRecovery()
}

// isRecoverable reports whether the recovery key, or one that it has replaced, opens a secret.
func isRecoverable(s *continuityv1.Secret) bool {
	return s.GetRecovery() == "sealed" || s.GetRecovery() == "replaced"
}

// addRecoveryFlags adds the flags about the recovery key to secrets add or set. It returns a function that
// puts their values into the request.
func addRecoveryFlags(cmd *cobra.Command, req *continuityv1.SaveSecretRequest) func() error {
	f := cmd.Flags()
	seal := f.Bool("recovery", false, "seal it to the recovery key too (default for a new secret without --needs)")
	decline := f.Bool("no-recovery", false, "do not seal it to the recovery key")
	var keyFile string
	if !req.GetCreate() {
		f.StringVar(&keyFile, "recovery-key", "", "file with the recovery key, to keep a password that you cannot open")
	}

	return func() (err error) {
		switch {
		case *seal && *decline:
			return fault.New(fault.Invalid, "--recovery and --no-recovery contradict each other").Try("only one of them")
		case *decline || f.Changed("recovery"):
			req.Recovery = seal
		}
		req.RecoveryKey, err = recoverySeed(keyFile)
		return err
	}
}

// warnOfLosingSecret says after a change what the secret would be lost with.
func (a *app) warnOfLosingSecret(s *continuityv1.Secret) {
	if reason := s.GetUnsealedBecause(); reason != "" {
		a.say("warning: the secret is not sealed to the recovery key, because %s. To seal it later: %s secrets set %s --recovery", printable(reason), a.self(), s.GetName())
	}
	if len(s.GetReaders()) == 1 && !isRecoverable(s) {
		a.say("warning: the secret is lost with the key of its only reader; name a second one: %s secrets set %s --reader %s,NAME", a.self(), s.GetName(), printable(s.GetReaders()[0]))
	}
}

// warnOfLostVersions says where a restore of the controllers may have left a newer password.
func (a *app) warnOfLostVersions(unheard []string, lostAs string) {
	if len(unheard) > 0 {
		a.say("warning: newer secrets may lie on machines that have not connected since the controller was restored: %s. Start them, or revoke those that are lost.", printable(fault.FirstNames(unheard)))
	}
	if lostAs != "" {
		a.say("warning: a restore has lost another version, whose password may be the right one: %s secrets open %s", a.self(), printable(lostAs))
	}
}

// sayPendingSecrets names the secrets that are meant for the recovery key, and not sealed to it yet.
func (a *app) sayPendingSecrets(all []*continuityv1.Secret) {
	pending := slices.DeleteFunc(slices.Clone(all), func(s *continuityv1.Secret) bool { return s.GetRecovery() != "pending" })
	if len(pending) > 0 {
		a.say("The recovery key does not open %s yet. Once it is off the controllers: %s secrets set NAME --recovery",
			printable(fault.FirstNames(mapped(pending, (*continuityv1.Secret).GetName))), a.self())
	}
}

// saySecretsToSealAgain lists and returns the secrets that a new recovery key does not open, although the
// old one does.
func (a *app) saySecretsToSealAgain(ctx context.Context, c *client.Local) []string {
	r, err := c.Secrets.List(ctx, &continuityv1.ListSecretsRequest{})
	if err != nil || r.GetFreshness().GetStale() != "" {
		a.say("This machine may not know all secrets. Afterwards, %s secrets shows which have to be sealed again.", a.self())
	}

	secrets := slices.DeleteFunc(r.GetSecrets(), func(s *continuityv1.Secret) bool { return !isRecoverable(s) })
	names := mapped(secrets, (*continuityv1.Secret).GetName)
	if len(names) > 0 {
		a.say("These secrets have to be sealed again, and open only with the old key until then: %s", printable(strings.Join(names, ", ")))
		a.say("For each of them: %s secrets set NAME --recovery-key OLD-FILE. If somebody else has the old key, change the passwords instead.", a.self())
	}
	return names
}
