package store

import (
	"context"
	"fmt"
	"os"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/feature/snapshots/member"
)

// Delete implements StoreService. It deletes the whole repository of a machine that has left the
// mesh.
func (s *Stores) Delete(ctx context.Context, statement *warrenv1.Statement) (*snapshotv1.Nothing, error) {
	permit, err := s.openPermit(statement, snapshotv1.Work_WORK_DELETE)
	if err != nil {
		return nil, err
	}
	owner, err := permit.AuthoriseDeletion(s.member.Trust())
	if err != nil {
		return nil, err
	}
	st, err := s.workingStore(ctx, permit.GetStore())
	if err != nil {
		return nil, err
	}

	repo := s.repository(st, permit.GetRepository())
	sess := &session{repository: repo, rights: deleteRights, access: &snapshotv1.Access{}}
	sess.preparing.Store(true) // prevents the session from being ended as idle
	if err := s.admitSession(ctx, sess); err != nil {
		return nil, err
	}
	defer s.endSession(sess)

	description := fmt.Sprintf("delete the backups of %s (%s) from store %s", owner.Name, owner.ID.Short(), st.GetName())
	auditEnd := permit.Audit(withCustomerOf(s.member.Host.Activity.Note, permit.GetRepository()), policy.Files, member.OSUser(), description)
	err = repo.deleteFiles(context.WithoutCancel(ctx)) // a half-deleted repository is of no use
	auditEnd(err)
	if err != nil {
		return nil, st.errUnusable(err)
	}

	s.member.SyncNow(ctx)
	return &snapshotv1.Nothing{}, nil
}

// deleteFiles removes the repository. It deletes the data before the ledger, so that after an
// interruption the repository is still listed and can be deleted again.
func (repo repository) deleteFiles(ctx context.Context) error {
	repo.editMu.Lock()
	defer repo.editMu.Unlock()

	for _, folder := range []string{"snapshots", "index", "data"} {
		if err := repo.store.backend.DeleteFolder(ctx, repo.path(folder)); err != nil {
			return err
		}
	}

	// If the plain password stayed on this machine, hasVanished would report the repository as
	// lost.
	if err := os.RemoveAll(repo.plainPasswordPath()); err != nil {
		return err
	}
	if err := repo.store.backend.DeleteFolder(ctx, repo.name); err != nil {
		return err
	}

	repo.setHoldings(nil)
	repo.clearFailure()
	return nil
}
