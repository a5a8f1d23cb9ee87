package monitoring

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/posture"
)

// postureService runs the security checks on machines, using the inventory summaries that
// controllers hold.
type postureService struct{ monitor *monitor }

// Posture implements PostureService. It lists the lowest score first, and machines without a score
// last.
func (s postureService) Posture(ctx context.Context, req *fleetv1.PostureRequest) (*fleetv1.PostureResponse, error) {
	finder := s.monitor.devices.Finder(ctx)
	_, devices, err := finder.Summarised(ctx, req.GetSelector(), "posture is judged by the machines' inventories")
	if err != nil {
		return nil, err
	}

	out := &fleetv1.PostureResponse{}
	now := time.Now()
	for _, d := range devices {
		hit := finder.Hit(d)
		p := &fleetv1.DevicePosture{
			Node: d.Record.GetId(), Device: d.Record.GetName(), Online: d.Record.GetOnline(),
			InventoryState: hit.GetInventoryState(), Reported: hit.GetSummary().GetReported(), Checks: posture.Judge(hit.GetSummary(), now),
		}
		if score, known := posture.Score(p.GetChecks()); known {
			p.Score = &score
		}
		out.Devices = append(out.Devices, p)
	}

	rank := func(p *fleetv1.DevicePosture) uint32 { return *cmp.Or(p.Score, new(uint32(math.MaxUint32))) }
	slices.SortStableFunc(out.Devices, func(a, b *fleetv1.DevicePosture) int { return cmp.Compare(rank(a), rank(b)) })
	return out, nil
}
