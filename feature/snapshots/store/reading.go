package store

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/signed"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/peertls"
)

// maxEntries bounds the listing of one folder.
const maxEntries = 5000

// list calls each for the wanted paths of a run, and for what is directly in them.
func (p permitted) list(ctx context.Context, paths []string, each func(snapshot, path string, e *snapshotv1.Entry)) error {
	password, err := p.place.password(ctx, false)
	if err != nil {
		return err
	}
	return p.place.withRestic(ctx, password, p.place.restics, func(r restic.Repository) error {
		for _, s := range p.run.GetSnapshots() {
			if err := r.List(ctx, s.GetId(), paths, func(path string, e *snapshotv1.Entry) { each(s.GetId(), path, e) }); err != nil {
				return err
			}
		}
		return nil
	})
}

func (p permitted) lacks(path string) error {
	if strings.ContainsAny(path, "?\ufffd") {
		return fault.New(fault.NotFound, "the backup has no %.200q", path).Try("its folder, if the name is not UTF-8")
	}
	return fault.New(fault.NotFound, "the backup has no %.200q", path).Try("another path or time; warren snapshots files lists what it has")
}

// audit takes a sentence with %s for the machine whose backup it is.
func (p permitted) audit(doing string) (end func(error)) {
	owner, _, _ := signed.Owner(p.GetRepository())
	m := p.place.member
	return p.Audit(m.Host.Activity.Note, policy.Files, p.run.GetUser(), fmt.Sprintf(doing, m.Host.Devices.NameOf(owner)))
}

func describe(run *snapshotv1.Run) *snapshotv1.Backup {
	return &snapshotv1.Backup{Time: run.GetTime(), Files: run.GetFiles(), Bytes: run.GetBytes(), Partial: run.GetPartial() != ""}
}

// Browse implements StoreService.
func (s *Stores) Browse(ctx context.Context, req *warrenv1.Statement) (_ *snapshotv1.Folder, err error) {
	p, err := s.authorise(ctx, req, snapshotv1.Work_WORK_BROWSE, policy.Files)
	if err != nil {
		return nil, err
	}
	end := p.audit("browse a backup of %s")
	defer func() { end(err) }()
	folder := restic.SnapshotPath(append(p.GetPaths(), "/")[0])
	out, found := &snapshotv1.Folder{Time: p.run.GetTime()}, folder == "/"
	err = p.list(ctx, []string{folder}, func(_, at string, e *snapshotv1.Entry) {
		found = found || at == folder
		switch {
		case path.Dir(at) != folder && (at != folder || e.GetType() == "dir"):
		case len(out.GetEntries()) == maxEntries:
			out.More++
		default:
			out.Entries = append(out.Entries, e)
		}
	})
	if err == nil && !found {
		err = p.lacks(folder)
	}
	rank := func(e *snapshotv1.Entry) int { return map[bool]int{false: 1}[e.GetType() == "dir"] }
	slices.SortFunc(out.GetEntries(), func(a, b *snapshotv1.Entry) int {
		return cmp.Or(rank(a)-rank(b), strings.Compare(a.GetName(), b.GetName()))
	})
	for _, run := range slices.Backward(p.runs) {
		out.Backups = append(out.Backups, describe(run))
	}
	return out, err
}

// Admit implements StoreService. A permit without a target only asks whether the files are there.
func (s *Stores) Admit(ctx context.Context, req *warrenv1.Statement) (*snapshotv1.Backup, error) {
	p, err := s.authorise(ctx, req, snapshotv1.Work_WORK_RESTORE, policy.Files)
	if err != nil {
		return nil, err
	}
	access := &snapshotv1.Access{Store: signed.Encode(p.place.store.Version)}
	if access.Snapshots, err = p.holding(ctx); err != nil || p.GetTarget() == "" {
		return describe(p.run), err
	}
	id, _ := identity.ParseNodeID(p.GetTarget()) // no member has the zero ID
	target, known := s.member.Trust().Device(id)
	if _, customer, _ := signed.Owner(p.GetRepository()); !known || !signed.Managed(target) || !signed.MayHold(target, customer) {
		return nil, fault.New(fault.Denied, "a backup is restored only to a managed machine of its own customer, or of none").Try("another machine")
	}
	if access.Password, err = p.place.password(ctx, false); err != nil {
		return nil, err
	}
	if programs := s.member.Set().Programs; programs != nil {
		access.Programs = signed.Encode(programs)
	}
	leave, end := s.member.Meet(id), p.audit("restore a backup of %s to "+target.Name)
	next := &session{place: p.place, rights: reading, peer: id, access: access, permit: string(p.GetId()), ended: sync.OnceFunc(func() {
		leave()
		end(nil)
	})}
	if err := s.admit(ctx, next); err != nil {
		next.ended()
		return nil, err
	}
	return describe(p.run), nil
}

// holding gives the snapshots that have the wanted paths. restic restores nothing for a path that
// is not there, and calls that a success.
func (p permitted) holding(ctx context.Context) (snapshots []string, _ error) {
	if len(p.GetPaths()) == 0 {
		for _, s := range p.run.GetSnapshots() {
			snapshots = append(snapshots, s.GetId())
		}
		return snapshots, nil
	}
	var wanted []string
	for _, path := range p.GetPaths() {
		wanted = append(wanted, restic.SnapshotPath(path))
	}
	missing := slices.Clone(wanted)
	err := p.list(ctx, wanted, func(snapshot, at string, _ *snapshotv1.Entry) {
		if slices.Contains(wanted, at) {
			snapshots = append(snapshots, snapshot)
			missing = slices.DeleteFunc(missing, func(path string) bool { return path == at })
		}
	})
	if err == nil && len(missing) > 0 {
		err = p.lacks(missing[0])
	}
	return slices.Compact(snapshots), err
}

// Read implements StoreService.
func (s *Stores) Read(ctx context.Context, req *warrenv1.Statement) (*snapshotv1.Access, error) {
	p, err := s.permit(req, snapshotv1.Work_WORK_RESTORE)
	if err != nil {
		return nil, err
	}
	from, _ := peertls.PeerFrom(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, open := range s.sessions {
		if open.permit == string(p.GetId()) && open.peer == from.ID {
			return open.access, nil
		}
	}
	return nil, fault.New(fault.Unavailable, "the store does not expect this restore").Try("again")
}
