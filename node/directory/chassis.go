package directory

import (
	"context"

	"warren/mesh/identity"
)

// Chassis returns the chassis type that a machine had reported when summaries were last fetched, or
// "" if it is unknown. It sends no request.
func (x *Devices) Chassis(id identity.NodeID) string {
	last := x.mirrors.all.Last()
	if last == nil {
		return ""
	}
	return last.ByNode[id.String()].GetInventory().GetHardware().GetChassis()
}

// FetchChassis refreshes the summaries that Chassis reads, on behalf of the local caller in ctx. It
// does nothing unless a controller responds in time.
func (x *Devices) FetchChassis(ctx context.Context) {
	_ = x.Finder(ctx).attachSummaries(ctx, nil, false) // an optional fetch returns no error
}
