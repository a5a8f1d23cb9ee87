package store

import (
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	"warren/consensus/trust"
	"warren/node/recovery"
)

// resealRetryDelay is the delay after a failure to re-encrypt a password.
const resealRetryDelay = 10 * time.Minute

// passwordRecipients returns the keys to which the password files are encrypted: the admins' keys,
// the recovery key and this machine's key.
func (s *Stores) passwordRecipients() []ed25519.PublicKey {
	return append(recovery.AdminKeys(s.member.Trust(), time.Now()), s.member.Host.Machine.Key.Public())
}

func (repo repository) isSealedTo(keys []ed25519.PublicKey) bool {
	return slices.EqualFunc(keys, repo.sealedToKeys, func(a, b ed25519.PublicKey) bool { return a.Equal(b) })
}

// resealPasswords re-encrypts the password of every repository to the current recipients, whether
// or not the repository is still used. It stops after refreshInterval, and its next call does the
// remaining repositories.
func (s *Stores) resealPasswords(ctx context.Context) {
	began := time.Now()
	isFutureAdmin := func(t trust.Technician) bool { return t.Admin && !t.Revoked && began.Before(t.NotBefore) }
	if slices.ContainsFunc(s.member.Trust().Technicians(), isFutureAdmin) {
		return // This machine's clock may be behind, and that must not cost an admin access to the passwords.
	}

	keys := s.passwordRecipients()
	for _, repo := range s.repositoriesWithBackups() {
		if ctx.Err() != nil || time.Since(began) > refreshInterval {
			return
		}
		if err := repo.resealPassword(ctx, keys); err != nil {
			s.member.Log.Warn("the password of a repository was not sealed to the current admins", "path", repo.path(passwordFile), "err", err)
		}
	}
}

// repositoriesWithBackups returns the repositories that have holdings and have not vanished. It
// skips the stores that do not work.
func (s *Stores) repositoriesWithBackups() (all []repository) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, st := range s.byName {
		for _, state := range st.repositories {
			if st.problem == nil && len(state.holdings) > 0 && !state.holdings[0].GetVanished() {
				all = append(all, repository{stores: s, store: st, repositoryState: state})
			}
		}
	}
	return all
}

func (repo repository) resealPassword(ctx context.Context, keys []ed25519.PublicKey) error {
	if !repo.editMu.TryLock() {
		return nil // the repository is busy; the next call tries again
	}
	defer repo.editMu.Unlock()
	if repo.isSealedTo(keys) || time.Now().Before(repo.resealAt) || repo.hasVanished(ctx) {
		return nil
	}

	password, fromSealedFile, err := repo.readPassword(ctx)
	if err == nil {
		err = repo.savePassword(ctx, password, fromSealedFile)
	}
	if err != nil {
		repo.resealAt = time.Now().Add(resealRetryDelay)
	}
	return err
}
