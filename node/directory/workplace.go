package directory

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// A technician's workplace is the machine that they work from. It is revoked with them, since it
// would go on receiving the trust log and the policy.

// DescribeWorkplace says whether a workplace stays when its technician is revoked, and why.
func (dir *Devices) DescribeWorkplace(ctx context.Context, d trust.Device, keep bool) *warrenv1.Workplace {
	out := &warrenv1.Workplace{Id: d.ID.String(), Name: d.Name}
	switch {
	case dir.View.Now().Log.IsController(d.ID):
		out.Stays = "controller"
	case d.IsGateway():
		out.Stays = "gateway"
	case keep:
		out.Stays = "kept"
	case dir.hasBackupStore(ctx, d.ID):
		out.Stays = "store"
	}
	return out
}

// hasBackupStore reports whether a machine holds a store for backups. While no controller answers, it
// goes by this machine's copy of the stores.
func (dir *Devices) hasBackupStore(ctx context.Context, id identity.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, OptionalWait)
	defer cancel()
	versions, err := dir.Documents.List(ctx, document.BackupStore)
	if err != nil {
		return dir.IsKnownStore(id)
	}

	return slices.ContainsFunc(versions, func(v *fleetv1.DocumentVersion) bool {
		var store snapshotv1.Store
		return proto.Unmarshal(v.GetBody(), &store) == nil && store.GetNode() == id.String()
	})
}

// IsKnownStore reports whether this machine knows, without a controller, that a machine is a store.
func (dir *Devices) IsKnownStore(id identity.NodeID) bool {
	return dir.BackupStores != nil && slices.Contains(dir.BackupStores(), id)
}
