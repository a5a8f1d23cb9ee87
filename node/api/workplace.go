package api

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
	"warren/node/directory"
)

// A technician's workplace is the machine that they work from. It is revoked with them, since it
// would go on receiving the trust log and the policy.

// workplaceOf returns the member that a technician works from. It returns nil if that is revoked,
// or if somebody else works from it by now.
func (m *Member) workplaceOf(t trust.Technician) *trust.Device {
	log := m.visibleLog()
	d, known := log.Device(t.Node)
	last, _ := log.TechnicianOfNode(t.Node)
	if !known || !last.Key.Equal(t.Key) || m.isRevokedInMesh(warrenv1.RevocationKind_REVOCATION_KIND_NODE, d.ID[:]) {
		return nil
	}
	return &d
}

// describeWorkplace says whether a workplace stays when its technician is revoked, and why.
func (m *Member) describeWorkplace(ctx context.Context, d trust.Device, keep bool) *warrenv1.Workplace {
	out := &warrenv1.Workplace{Id: d.ID.String(), Name: d.Name}
	switch {
	case m.visibleLog().IsController(d.ID):
		out.Stays = "controller"
	case d.IsGateway():
		out.Stays = "gateway"
	case keep:
		out.Stays = "kept"
	case m.hasBackupStore(ctx, d.ID):
		out.Stays = "store"
	}
	return out
}

// hasBackupStore reports whether a machine holds a store for backups. While no controller answers, it
// goes by this machine's copy of the stores.
func (m *Member) hasBackupStore(ctx context.Context, id identity.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, directory.OptionalWait)
	defer cancel()
	versions, err := m.Documents.ListIfSupported(ctx, document.BackupStore)
	if err != nil {
		return m.isKnownStore(id)
	}

	return slices.ContainsFunc(versions, func(v *fleetv1.DocumentVersion) bool {
		var store snapshotv1.Store
		return proto.Unmarshal(v.GetBody(), &store) == nil && store.GetNode() == id.String()
	})
}

func (m *Member) isKnownStore(id identity.NodeID) bool {
	return m.BackupStores != nil && slices.Contains(m.BackupStores(), id)
}
