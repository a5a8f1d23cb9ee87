package assist

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	browserv1 "warren/api/warren/browser/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/node/fault"
)

// SaveDevice implements AssistService. It writes the device details that a room's guest has
// reported into a new or an existing row of the register.
func (rs *Rooms) SaveDevice(ctx context.Context, request *browserv1.SaveDeviceRequest) (*browserv1.SaveDeviceResponse, error) {
	r, snapshot, err := rs.findRoom(ctx, request.GetId())
	if err != nil {
		return nil, err
	}
	device := snapshot.GetDevice()
	if device == nil {
		return nil, fault.New(fault.Conflict, "the guest has not sent the details of their device").Try(`ask them to open "About this device" on their page`).
			Says(fault.NoGuestDetails)
	}

	target := &registerv1.RowName{Table: "components", Row: request.GetRow(), Customer: request.GetCustomer()}
	if err := rs.checkTargetRow(ctx, target, snapshot.GetRow()); err != nil {
		return nil, err
	}

	details := slices.DeleteFunc([]string{device.GetModel(), device.GetSystem(), device.GetBrowser(), device.GetScreen()}, func(s string) bool { return s == "" })
	values := map[string]string{
		"name": request.GetName(), "holder": request.GetHolder(), "kind": device.GetKind(),
		"browser_report": strings.Join(details, ", "), "reported": r.reportedAt.Format(time.DateOnly),
	}
	// Only a new row gets the model. An existing row may have a better one, from an MDM or an
	// invoice.
	if target.GetRow() == "" {
		guestLabel := cmp.Or(snapshot.GetGuest(), snapshot.GetId()[:8])
		values["model"] = device.GetModel()
		values["name"] = cmp.Or(request.GetName(), cmp.Or(device.GetModel(), device.GetKind())+" "+guestLabel)
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" }) // an empty value would clear its field

	saved, err := rs.cfg.Register.Set(ctx, &registerv1.SetRowRequest{Name: target, Values: values})
	switch {
	case err != nil && fault.KindOf(err) == fault.NotFound:
		return nil, fault.Of(err).Try("warren register search WORD; a customer's person needs --customer CODE")
	case err != nil:
		return nil, err
	case len(saved.GetConflicts()) > 0:
		return nil, fault.New(fault.Conflict, "somebody else has just changed that row").Try("again").Says(fault.ChangedSinceShown)
	}

	rs.mu.Lock()
	defer rs.mu.Unlock()
	r.savedRowID = saved.GetRow().GetId()
	return &browserv1.SaveDeviceResponse{Row: r.savedRowID, Name: saved.GetRow().GetName()}, nil
}

// checkTargetRow returns an error if the guest's report must not be written to target. That is so
// if the report was already saved in a row that still exists (savedRowID), or if target is the row
// of a monitored device, which reports its own details.
func (rs *Rooms) checkTargetRow(ctx context.Context, target *registerv1.RowName, savedRowID string) error {
	if savedRowID != "" {
		if _, err := rs.cfg.Register.Get(ctx, &registerv1.GetRowRequest{Name: &registerv1.RowName{Row: savedRowID}}); err == nil {
			return fault.New(fault.Conflict, "that device is in the register already").Try("warren register set components %s FIELD=VALUE, or remove that row first", savedRowID).
				Says(fault.DoneAlready)
		}
	}

	if target.GetRow() == "" {
		return nil
	}
	existing, err := rs.cfg.Register.Get(ctx, &registerv1.GetRowRequest{Name: target})
	// A row has facts if it stands for a device that warren knows. Of those, only a WireGuard
	// client (the role "client") is not monitored.
	if facts := existing.GetRow().GetFacts(); facts != nil && facts.GetRole() != "client" {
		return fault.New(fault.Conflict, "%s is monitored, so a browser's report does not describe it", facts.GetName()).Try("a WireGuard client, or a row that was typed or imported")
	}
	return err
}
