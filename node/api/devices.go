package api

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/node/directory"
)

// Devices lists the members that match a filter. It implements NodeService.
func (s nodeService) Devices(ctx context.Context, req *warrenv1.DevicesRequest) (*warrenv1.DevicesResponse, error) {
	m := memberOf(ctx)
	finder := m.Devices.Finder(ctx)
	matching, err := finder.Filter(ctx, req.GetFilter(), finder.All(ctx))
	if err != nil {
		return nil, err
	}
	devices, err := finder.Trusted(matching) // their membership records
	if err != nil {
		return nil, err
	}

	out := &warrenv1.DevicesResponse{}
	log := m.visibleLog()
	presenceNow := m.Peers.Sight()
	isMonitored := m.Devices.Monitored()
	for i, d := range devices {
		described := m.describeDevice(log, d, presenceNow)
		if record := matching[i].Record; isMonitored(record) {
			described.Monitored = true
			described.State = record.GetState()
			described.Online = record.GetOnline()
		}
		out.Devices = append(out.Devices, described)
	}
	return out, nil
}

// Device describes one member. It implements NodeService.
func (s nodeService) Device(ctx context.Context, req *warrenv1.DeviceRequest) (*warrenv1.DeviceResponse, error) {
	m := memberOf(ctx)
	d, err := directory.Find(m.visibleLog(), req.GetDevice())
	if err != nil {
		return nil, err
	}

	m.Peers.LookFirst(ctx) // gathers presence beyond gossip, such as the first pings
	return &warrenv1.DeviceResponse{Device: m.describeDevice(m.visibleLog(), d, m.Peers.Sight())}, nil
}
