package manage

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/shelf"
	"warren/feature/snapshots/signed"
	"warren/fleet/search"
	"warren/mesh/identity"
	"warren/node/fault"
)

// Settings implements SnapshotService.
func (s Service) Settings(ctx context.Context, _ *snapshotv1.SettingsRequest) (*snapshotv1.SettingsResponse, error) {
	n := node{s.Member}
	if _, err := n.Host.Caller.WhoAdmin(ctx); err != nil {
		return nil, err
	}
	n.Publish(ctx)
	out := &snapshotv1.SettingsResponse{Devices: map[string]string{}}
	for _, st := range n.Set().Stores {
		out.Stores = append(out.Stores, st.Store)
		out.Devices[st.GetNode()] = n.Host.Devices.NameOf(st.Member)
	}
	for _, p := range n.Set().Plans {
		out.Plans = append(out.Plans, n.withSelector(p.Plan))
	}
	return out, nil
}

// admin is the node for an admin who is about to sign, with the controllers' newest documents.
func (s Service) admin(ctx context.Context) (node, error) {
	n := node{s.Member}
	_, err := n.Host.Documents.NewWriter(ctx, document.Draft{Kind: document.BackupProgram})
	if err == nil {
		n.Publish(ctx)
	}
	return n, err
}

// write signs a document, and fetches what follows from it for this machine.
func (n node) write(ctx context.Context, kind, name string, body proto.Message) error {
	raw, err := proto.Marshal(body)
	if err == nil {
		_, err = n.Host.Documents.Put(ctx, kind, name, raw)
	}
	n.Publish(ctx)
	return err
}

// checkName refuses the name of something new that is taken or impossible.
func checkName(what, name string, taken, replace bool) error {
	switch {
	case !identity.ValidName(name):
		return fault.New(fault.Invalid, "a %s cannot be named %.70q", what, name).Try("up to %d of a-z, 0-9 and '-'", identity.MaxName)
	case taken && !replace:
		return fault.New(fault.Conflict, "there is a %s %q already", what, name).Try("warren snapshots %ss set %s", what, name)
	}
	return nil
}

// SaveStore implements SnapshotService.
func (s Service) SaveStore(ctx context.Context, req *snapshotv1.SaveStoreRequest) (*snapshotv1.Store, error) {
	n, err := s.admin(ctx)
	if err != nil {
		return nil, err
	}
	st := &snapshotv1.Store{}
	proto.Merge(st, req.GetStore())
	old, taken := n.Set().Store(st.GetName())
	if err := checkName("store", st.GetName(), taken, req.GetReplace()); err != nil {
		return nil, err
	}
	holder, err := n.Host.Devices.Live(st.GetNode())
	if err != nil {
		return nil, err
	}
	st.Node = holder.ID.String()
	if !signed.Managed(holder) {
		return nil, fault.New(fault.Denied, "%s is not a managed machine, so it cannot be a store", holder.Name).Try("a managed Linux machine")
	}
	if err := n.placeStore(st, old.Store, holder); err != nil {
		return nil, err
	}
	_, key, err := n.Host.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	permit, err := n.sign(key, &snapshotv1.Row{StoreNode: st.GetNode()}, &snapshotv1.Permit{Work: snapshotv1.Work_WORK_PREPARE, Draft: st})
	if err != nil {
		return nil, err
	}
	store, err := n.store(ctx, st.GetNode())
	if err == nil {
		_, err = store.Prepare(ctx, permit)
	}
	if err != nil {
		return nil, older(err, holder.Name)
	}
	return st, n.write(ctx, document.BackupStore, st.GetName(), st)
}

// placeStore checks the folder or the bucket, and seals the bucket's credentials.
func (n node) placeStore(st, old *snapshotv1.Store, holder trust.Device) (err error) {
	st.Bucket = strings.TrimSuffix(st.GetBucket(), "/")
	switch {
	case (st.GetDir() == "") == (st.GetBucket() == ""):
		return fault.New(fault.Invalid, "a store is either a folder or a bucket").Try("one of --dir and --bucket")
	case st.GetQuota() < 0:
		return fault.New(fault.Invalid, "a quota cannot be negative")
	case st.GetDir() != "":
		st.Dir = path.Clean(st.GetDir())
		st.Credentials = nil
		st.Region = ""
		if !path.IsAbs(st.GetDir()) || st.GetDir() == "/" || !signed.Absolute(st.GetDir()) {
			return fault.New(fault.Invalid, "%.200q is not the absolute path of a folder on Linux", st.GetDir()).Try("--dir /srv/backups")
		}
	case len(st.GetCredentials()) > 0:
		if _, err := shelf.ParseBucket(st.GetBucket()); err != nil {
			return fault.New(fault.Invalid, "%w", err)
		}
		st.Credentials, err = identity.Seal(holder.Key, signed.CredentialsPurpose(st), st.GetCredentials())
	case old.GetBucket() == st.GetBucket() && old.GetNode() == st.GetNode():
		st.Credentials = old.GetCredentials()
	default:
		return fault.New(fault.Invalid, "a bucket needs an access key").Try("--secret-file FILE")
	}
	for _, other := range n.Set().Stores {
		a, b := other.Location()+"/", st.GetDir()+st.GetBucket()+"/"
		if other.GetName() != st.GetName() && (other.GetNode() == st.GetNode() || st.GetBucket() != "") && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a)) {
			return fault.New(fault.Conflict, "store %q uses %s already", other.GetName(), other.Location()).Try("a place of its own")
		}
	}
	return err
}

// SavePlan implements SnapshotService. Its last progress says in Files how many machines the plan selects.
func (s Service) SavePlan(ctx context.Context, req *snapshotv1.SavePlanRequest, stream snapshotv1connect.SnapshotServiceSavePlanServerStream) error {
	n, err := s.admin(ctx)
	if err != nil {
		return err
	}
	p := &snapshotv1.Plan{}
	proto.Merge(p, req.GetPlan())
	_, taken := n.Set().Plan(p.GetName())
	if err := checkName("plan", p.GetName(), taken, req.GetReplace()); err != nil {
		return err
	}
	if err := signed.Complete(p, time.Now()); err != nil {
		return err
	}
	st, ok := n.Set().Store(p.GetStore())
	if !ok {
		return fault.New(fault.NotFound, "there is no store %.70q", p.GetStore()).Try("warren snapshots stores")
	}
	if p.GetScope() == nil {
		if p.Scope, err = n.scope(ctx, p.GetSelector()); err != nil {
			return err
		}
	}
	last := &snapshotv1.Progress{Plan: p.GetName(), State: member.OK}
	holder, _ := n.Trust().Device(st.Member)
	for d := range n.Trust().Devices() {
		if !(signed.Plan{Plan: p}).Selects(d) {
			continue
		}
		last.Files++
		if !signed.MayHold(holder, d.Customer) {
			return fault.New(fault.Denied, "store %q is on a machine of customer %s, and %s is not theirs", st.GetName(), holder.Customer, d.Name).
				Try("a store on a machine of the same customer, or of none")
		}
	}
	if err := n.provideRestic(ctx, stream); err != nil {
		return err
	}
	p.Selector = nil // see withSelector
	if err := n.write(ctx, document.BackupPlan, p.GetName(), p); err != nil {
		return err
	}
	return stream.Send(last)
}

// scope is what a selector stands for. Tags, sites and customers also take in machines that come
// later. A search stands for the machines that it finds now, since a machine cannot check one.
func (n node) scope(ctx context.Context, selector []string) (*jobv1.Scope, error) {
	s := &jobv1.Scope{}
	if len(selector) == 0 || slices.ContainsFunc(selector, func(w string) bool { return strings.TrimSpace(w) == "" || strings.HasSuffix(w, ":") }) {
		return nil, fault.New(fault.Invalid, "the selector is empty").Try("a device, tag:T, or true for all machines")
	}
	for _, word := range selector {
		if search.Group(word) != nil {
			kind, name, _ := strings.Cut(word, ":")
			list := map[string]*[]string{"tag": &s.Tags, "site": &s.Sites, "customer": &s.Customers}[kind]
			*list = append(*list, name)
			continue
		}
		if word == "true" {
			s.All = true
			continue
		}
		found, err := n.Host.Devices.Select(ctx, []string{word})
		if err != nil {
			return nil, err
		}
		if found = slices.DeleteFunc(found, func(d trust.Device) bool { return !signed.Managed(d) }); len(found) == 0 {
			return nil, fault.New(fault.Denied, "%.200q selects no managed machine, and private machines are not backed up", word).Try("warren devices")
		}
		for _, d := range found {
			s.Nodes = append(s.Nodes, d.ID[:])
		}
	}
	return s, nil
}

// Remove implements SnapshotService.
func (s Service) Remove(ctx context.Context, req *snapshotv1.RemoveRequest) (*snapshotv1.RemoveResponse, error) {
	n, err := s.admin(ctx)
	if err != nil {
		return nil, err
	}
	kind := document.BackupPlan
	name := req.GetPlan()
	what := "plan"
	_, exists := n.Set().Plan(name)
	if req.GetStore() != "" {
		kind = document.BackupStore
		name = req.GetStore()
		what = "store"
		_, exists = n.Set().Store(name)
	}
	if !exists {
		return nil, fault.New(fault.NotFound, "there is no %s %.70q", what, name).Try("warren snapshots %ss", what)
	}
	for _, p := range n.Set().Plans {
		if p.GetStore() == req.GetStore() {
			return nil, fault.New(fault.Conflict, "plan %q uses store %q", p.GetName(), name).Try("warren snapshots plans remove %s", p.GetName())
		}
	}
	if !req.GetDryRun() {
		_, err = n.Host.Documents.Delete(ctx, kind, name)
		n.Publish(ctx)
	}
	return &snapshotv1.RemoveResponse{}, err
}
