package monitoring

import (
	"context"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/fault"
	"warren/node/statedir"
)

// sharingService lets the owner of a private machine see and decide what it reports.
type sharingService struct{ monitor *monitor }

// sharingOf returns whether the owner of this private machine has agreed to share its inventory.
func sharingOf(files statedir.Files) fleetv1.Sharing {
	switch s, answered := files.Sharing(); {
	case !answered:
		return fleetv1.Sharing_SHARING_NOT_ASKED
	case s.On:
		return fleetv1.Sharing_SHARING_ON
	}
	return fleetv1.Sharing_SHARING_OFF
}

func (s sharingService) GetSharing(ctx context.Context, _ *fleetv1.GetSharingRequest) (*fleetv1.SharingStatus, error) {
	if !s.monitor.inventory.Private() {
		return &fleetv1.SharingStatus{}, nil
	}
	return s.monitor.sharingStatus(ctx), nil
}

func (s sharingService) SetSharing(ctx context.Context, req *fleetv1.SetSharingRequest) (*fleetv1.SharingStatus, error) {
	m := s.monitor
	if !m.inventory.Private() {
		return nil, fault.New(fault.Conflict, "this machine is managed, so it always reports its inventory").
			Try("warren leave, then join with a link from warren invite --owner-device")
	}

	if current, answered := m.machine.Files.Sharing(); !answered || current.On != req.GetOn() {
		if err := m.machine.Files.SaveSharing(req.GetOn(), time.Now()); err != nil {
			return nil, err
		}
	}
	return m.sharingStatus(context.WithoutCancel(ctx)), nil
}

// sharingStatus returns the owner's decision, the log of sent inventories and a preview. It first
// sends any report that is due, so that the log agrees with the decision.
func (m *monitor) sharingStatus(ctx context.Context) *fleetv1.SharingStatus {
	status := &fleetv1.SharingStatus{Sharing: sharingOf(m.machine.Files), Sent: m.inventory.Share(ctx), Preview: m.inventory.Preview(ctx)}
	if s, answered := m.machine.Files.Sharing(); answered {
		status.Since = s.Time.UnixMilli()
	}
	return status
}
