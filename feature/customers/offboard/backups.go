package offboard

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/consensus/command"
	"warren/consensus/document"
	"warren/fleet/job"
)

// backupDocuments lists those of some kinds. There can be none while a controller is older.
func (a *admin) backupDocuments(ctx context.Context, kinds ...string) (all []*fleetv1.DocumentVersion, _ error) {
	if len(a.view.ControllersBefore(command.BadDaysSince)) > 0 {
		return nil, nil
	}
	for _, kind := range kinds {
		some, err := a.documents.List(ctx, kind)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// backups removes their plans and the stores on their machines. It deletes no backup, and lists
// where those remain.
func (c *customer) backups(ctx context.Context, s *step) error {
	stores, err := c.backupDocuments(ctx, document.BackupStore)
	if err != nil {
		return err
	}
	plans, err := c.backupDocuments(ctx, document.BackupPlan)
	if err != nil {
		return err
	}
	theirs, needed := map[string]bool{}, map[string]bool{}
	for _, v := range stores {
		st := &snapshotv1.Store{}
		theirs[v.GetName()] = proto.Unmarshal(v.GetBody(), st) == nil && c.ids[st.GetNode()]
	}
	for _, v := range plans {
		if p := (&snapshotv1.Plan{}); proto.Unmarshal(v.GetBody(), p) == nil {
			sh := c.shareOf(p, theirs[p.GetStore()])
			needed[p.GetStore()] = needed[p.GetStore()] || sh.theirs == 0 || sh.theirs < sh.all
			s.addUnlessShared(sh, &item{Kind: v.GetKind(), Name: v.GetName()}, c.deleting(v))
		}
	}
	for _, v := range stores {
		switch it := (&item{Kind: v.GetKind(), Name: v.GetName()}); {
		case !theirs[v.GetName()]:
		case needed[v.GetName()]:
			it.Note, s.left = "used", append(s.left, it)
		default:
			s.add(it, c.deleting(v))
		}
	}
	if len(stores) == 0 {
		return nil
	}
	kept, err := c.keptBackups(ctx)
	for _, r := range kept {
		place := r.GetStoreDevice() + ":" + r.GetLocation()
		s.left = append(s.left, &item{Kind: "backup", Name: r.GetDevice(), Id: place, Detail: place, Note: "kept"})
	}
	return err
}

// shareOf counts the machines that a plan selects now, and its words, by which it may select
// others later. A store on their machine takes no backups of others, so words do not count there.
func (c *customer) shareOf(p *snapshotv1.Plan, onTheirStore bool) (sh share) {
	scope := p.GetScope()
	var ids []string
	for d := range c.log().Devices() {
		if (job.Machine{ID: d.ID, Tags: d.Tags, Site: d.Site, Customer: d.Customer}).In(scope) {
			ids = append(ids, d.ID.String())
		}
	}
	sh.count(c.withoutFormer(ids), c.hasDevice)
	if onTheirStore {
		return share{sh.theirs + 1, sh.all + 1}
	}
	sh.count(scope.GetSites(), c.selectsOwnSite)
	sh.count(scope.GetCustomers(), c.is)
	if sh.all += len(scope.GetTags()); scope.GetAll() {
		sh.all++
	}
	return sh
}

// keptBackups has one row for each repository of theirs, which says only where it is.
func (c *customer) keptBackups(ctx context.Context) (out []*snapshotv1.Row, _ error) {
	all, err := ask(c.admin, snapshotv1connect.NewSnapshotServiceClient).List(ctx, &snapshotv1.ListRequest{Retired: true})
	seen := map[[2]string]bool{}
	for _, r := range all.GetRows() {
		if place := [2]string{r.GetStore(), r.GetRepository()}; r.GetCustomer() == c.code && r.GetLastBackup() != 0 && !seen[place] {
			seen[place], out = true, append(out, &snapshotv1.Row{Node: r.GetNode(), Device: r.GetDevice(), StoreDevice: r.GetStoreDevice(), Location: r.GetLocation()})
		}
	}
	return out, err
}

// backupPlaces keeps where their backups are, which the mesh forgets with their stores.
func (e *export) backupPlaces(ctx context.Context) error {
	if stores, err := e.backupDocuments(ctx, document.BackupStore); len(stores) == 0 {
		return err
	}
	kept, err := e.keptBackups(ctx)
	if err != nil || len(kept) == 0 {
		return err
	}
	return list(e, "backups.json", kept)
}

// backups are the documents of backups that they have signed. Each is signed anew as it is, so
// no store has to be in reach.
func (h *handOver) backups(ctx context.Context) error {
	all, err := h.backupDocuments(ctx, document.BackupProgram, document.BackupStore, document.BackupPlan)
	for _, v := range all {
		if v.GetAuthor() != h.from.Name {
			continue
		}
		it := &item{Kind: v.GetKind(), Name: v.GetName(), Id: fmt.Sprintf("%s.%s.%d", v.GetKind(), v.GetName(), v.GetRevision())}
		switch p, st := (&snapshotv1.Plan{}), (&snapshotv1.Store{}); {
		case v.GetKind() == document.BackupProgram:
			it.Name = "restic"
		case v.GetKind() == document.BackupStore && proto.Unmarshal(v.GetBody(), st) == nil:
			it.Detail = st.GetDir() + st.GetBucket()
		case proto.Unmarshal(v.GetBody(), p) == nil:
			it.Detail = planDetail(p)
		}
		h.add(it, func(ctx context.Context) error { return h.signAnew(ctx, v) })
	}
	return err
}

// planDetail has a plan's paths and commands, so that whoever signs it sees what it runs.
func planDetail(p *snapshotv1.Plan) string {
	parts := append([]string{p.GetBefore()}, p.GetPaths()...)
	for _, d := range p.GetDumps() {
		parts = append(parts, d.GetCommand())
	}
	return strings.Join(slices.DeleteFunc(append(parts, p.GetAfter()), func(s string) bool { return s == "" }), ", ")
}
