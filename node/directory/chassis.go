package directory

import (
	"context"

	"warren/mesh/identity"
)

// Chassis returns a machine's chassis type, such as a laptop's, or "" if it is unknown. It reads
// the inventory summaries that were last fetched from a controller, and sends no request.
func (dir *Devices) Chassis(id identity.NodeID) string {
	last := dir.mirrors.all.Last()
	if last == nil {
		return ""
	}
	return last.ByNode[id.String()].GetInventory().GetHardware().GetChassis()
}

// FetchChassis refreshes the summaries that Chassis reads, on behalf of the local caller in ctx. It
// does nothing unless a controller responds in time.
func (dir *Devices) FetchChassis(ctx context.Context) {
	_ = dir.Finder(ctx).attachSummaries(ctx, nil, responseOptional) // an optional fetch returns no error
}
