package directory

import (
	"context"

	"warren/mesh/identity"
)

// Chassis is the one that a machine had reported when summaries were last fetched; empty where
// that is not known. It asks nobody.
func (x *Devices) Chassis(id identity.NodeID) string {
	last := x.mirrors.all.Last()
	if last == nil {
		return ""
	}
	return last.ByNode[id.String()].GetInventory().GetHardware().GetChassis()
}

// FetchChassis brings Chassis up to date, if a controller answers the local caller of ctx in time.
func (x *Devices) FetchChassis(ctx context.Context) {
	_ = x.Finder(ctx).summarise(ctx, nil, false) // only required summaries can fail
}
