package tracker

import (
	"context"

	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/consensus/document"
	"warren/fleet/catalog"
)

// statusService runs on a controller, and lists the sources with their states.
type statusService struct{ *Tracker }

// Statuses implements StatusService. It lists only the sources that the caller may read.
func (s statusService) Statuses(ctx context.Context, req *agentlessv1.StatusesRequest) (_ *agentlessv1.StatusesResponse, err error) {
	scope := scopeOf(ctx, s.controller.Roster())
	// Many tells the caller that this controller supports device sets. The fifth release (069cf475)
	// checks it before it saves a source with a device set.
	out := &agentlessv1.StatusesResponse{Many: true}
	var versions []*document.Version

	s.mu.Lock()
	for _, d := range s.sortedDevices {
		wanted := req.GetName() == "" || req.GetName() == d.source.GetName()
		if !scope.Has(d.id) || !wanted {
			continue
		}

		v := d.source.Version
		record := d.row.GetPolled().GetRecord()
		status := &agentlessv1.SourceStatus{
			Revision: v.Revision, Time: v.Time.UnixMilli(), Devices: 1, Device: d.id, Address: d.newestPoll.address,
			State: catalog.FormatPresence(d.row.GetPresence()), Reason: record.GetReason(), Poller: record.GetPoller(),
		}
		if d.set != nil {
			d.set.completeStatus(status, d.source.Source, s.storage.Catalog().LastRefused(d.id, d.source.GetKind()))
		}
		if !d.newestPoll.time.IsZero() {
			status.Polled = d.newestPoll.time.UnixMilli()
		}
		out.Sources = append(out.Sources, status)
		versions = append(versions, v)
	}
	s.mu.Unlock()

	// Encode the signed documents outside the lock.
	for i, v := range versions {
		if out.Sources[i].Document, err = proto.Marshal(v.Public()); err != nil {
			return nil, err
		}
	}
	return out, nil
}
