package store

import (
	"context"
	"crypto/ed25519"
	"slices"
	"time"

	"warren/consensus/trust"
	"warren/node/recovery"
)

// resealRetryDelay is how long a password that could not be sealed again waits for the next attempt.
const resealRetryDelay = 10 * time.Minute

// recipients returns the keys that are to open the password files: those of the admins, the recovery
// key and this machine's.
func (s *Stores) recipients() []ed25519.PublicKey {
	return append(recovery.AdminKeys(s.member.Trust(), time.Now()), s.member.Host.Machine.Key.Public())
}

func (repo repository) isSealedTo(keys []ed25519.PublicKey) bool {
	return slices.EqualFunc(keys, repo.sealedTo, func(a, b ed25519.PublicKey) bool { return a.Equal(b) })
}

// resealPasswords encrypts the password of every repository to the current recipients, whether or not
// the repository is still used. It leaves to its next call what takes longer than refreshInterval.
func (s *Stores) resealPasswords(ctx context.Context) {
	began := time.Now()
	beginsLater := func(t trust.Technician) bool { return t.Admin && !t.Revoked && began.Before(t.NotBefore) }
	if slices.ContainsFunc(s.member.Trust().Technicians(), beginsLater) {
		return // a clock that is behind must not take an admin off the files
	}

	keys := s.recipients()
	for _, repo := range s.repositoriesWithBackups() {
		if ctx.Err() != nil || time.Since(began) > refreshInterval {
			return
		}
		if err := repo.resealPassword(ctx, keys); err != nil {
			s.member.Log.Warn("the password of a repository was not sealed to the current admins", "path", repo.path(passwordFile), "err", err)
		}
	}
}

// repositoriesWithBackups leaves out the stores that do not work.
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
	if !repo.editing.TryLock() {
		return nil // the next call finds it free
	}
	defer repo.editing.Unlock()
	if repo.isSealedTo(keys) || time.Now().Before(repo.resealAt) || repo.vanished(ctx) {
		return nil
	}

	password, fromSealedFile, err := repo.knownPassword(ctx)
	if err == nil {
		err = repo.savePassword(ctx, password, fromSealedFile)
	}
	if err != nil {
		repo.resealAt = time.Now().Add(resealRetryDelay)
	}
	return err
}
