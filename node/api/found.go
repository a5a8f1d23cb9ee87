package api

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/node/caller"
	"warren/node/enrol"
	"warren/node/fault"
)

// The first-run page creates a mesh, and hands its recovery key over as a download. The node keeps a
// copy until the person confirms that they have saved the key, so that a closed tab loses nothing.

type foundService struct{ local *Local }

// Found creates a mesh. It implements FoundService.
func (s foundService) Found(ctx context.Context, req *warrenv1.FoundRequest) (*warrenv1.FoundResponse, error) {
	l := s.local
	if !l.Founding() {
		return nil, fault.New(fault.NotFound, "this machine is already in a mesh").Says(fault.DoneAlready)
	}

	uid := caller.UID(ctx)
	m, err := l.Found(enrol.Founding{
		Mesh: req.GetMesh(), Node: cmp.Or(req.GetNode(), l.Suggested), Person: req.GetPerson(), Passphrase: req.GetPassphrase(), UID: uid, Now: time.Now(),
	})
	if err != nil {
		return nil, err
	}
	l.founder.Store(&uid)

	recovery, err := l.readRecoveryCopy()
	if err != nil {
		return nil, err
	}
	return &warrenv1.FoundResponse{Mesh: m.MeshName, MeshId: m.Mesh, Node: m.Name, Recovery: recovery.GetText(), RecoveryFile: recovery.GetFile()}, nil
}

// GetRecoveryCopy implements ConsoleService. Being an admin is not enough to be given the text,
// because the recovery key would open the admin's own key without its passphrase.
func (s consoleService) GetRecoveryCopy(ctx context.Context, _ *warrenv1.RecoveryCopyRequest) (*warrenv1.RecoveryCopy, error) {
	if !fileExists(s.local.Files.Dir().Recovery()) {
		return &warrenv1.RecoveryCopy{}, nil
	}
	if err := s.local.checkFounderOrAdmin(ctx); err != nil {
		return nil, err
	}

	recovery, err := s.local.readRecoveryCopy()
	if err == nil && !s.local.isFounder(ctx) {
		recovery.Text = ""
	}
	return recovery, err
}

// DeleteRecoveryCopy implements ConsoleService.
func (s consoleService) DeleteRecoveryCopy(ctx context.Context, req *warrenv1.RecoveryCopyRequest) (*warrenv1.RecoveryCopy, error) {
	if err := s.local.checkFounderOrAdmin(ctx); err != nil {
		return nil, err
	}
	if req.GetMeshId() != s.local.Membership().Mesh {
		return nil, fault.New(fault.Conflict, "the key that was saved is not that of this machine's mesh").Try("reload the page, and save the key that it shows").
			Says(fault.ChangedSinceShown)
	}
	if err := s.local.Files.DeleteRecoveryCopy(); err != nil {
		return nil, err
	}
	s.local.founder.Store(nil)
	return &warrenv1.RecoveryCopy{}, nil
}

func (l *Local) readRecoveryCopy() (*warrenv1.RecoveryCopy, error) {
	file := l.Files.Dir().Recovery()
	text, err := os.ReadFile(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &warrenv1.RecoveryCopy{}, nil
	case err != nil:
		return nil, fault.New(fault.Internal, "read the recovery key: %w", err).Try("copy %s to a safe place yourself, then delete it", file)
	}
	return &warrenv1.RecoveryCopy{MeshId: l.Membership().Mesh, File: file, Text: string(text)}, nil
}

// isFounder reports whether a local user has created the mesh through this running node, and the
// caller is that user or root.
func (l *Local) isFounder(ctx context.Context) bool {
	founder := l.founder.Load()
	uid := caller.UID(ctx)
	return founder != nil && (uid == *founder || uid == 0)
}

// checkFounderOrAdmin lets the founder pass even while the node is still starting.
func (l *Local) checkFounderOrAdmin(ctx context.Context) error {
	if l.isFounder(ctx) {
		return nil
	}
	m, err := l.joinedMember()
	if err != nil {
		return err
	}
	_, err = m.Caller.WhoAdmin(ctx)
	return err
}
