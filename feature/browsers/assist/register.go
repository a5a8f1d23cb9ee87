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

// SaveDevice implements AssistService.
func (rs *Rooms) SaveDevice(ctx context.Context, request *browserv1.SaveDeviceRequest) (*browserv1.SaveDeviceResponse, error) {
	r, found, err := rs.find(ctx, request.GetId())
	if err != nil {
		return nil, err
	}
	device := found.GetDevice()
	if device == nil {
		return nil, fault.New(fault.Conflict, "the guest has not sent the details of their device").Try(`ask them to open "About this device" on their page`)
	}
	target := &registerv1.RowName{Table: "components", Row: request.GetRow(), Customer: request.GetCustomer()}
	if err := rs.checkTarget(ctx, target, found.GetRow()); err != nil {
		return nil, err
	}
	details := slices.DeleteFunc([]string{device.GetModel(), device.GetSystem(), device.GetBrowser(), device.GetScreen()}, func(s string) bool { return s == "" })
	values := map[string]string{
		"name": request.GetName(), "holder": request.GetHolder(), "kind": device.GetKind(),
		"browser_report": strings.Join(details, ", "), "reported": r.reported.Format(time.DateOnly),
	}
	if target.GetRow() == "" { // an existing row may have a better model, from an MDM or an invoice
		whose := cmp.Or(found.GetGuest(), found.GetId()[:8])
		values["model"] = device.GetModel()
		values["name"] = cmp.Or(request.GetName(), cmp.Or(device.GetModel(), device.GetKind())+" "+whose)
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" }) // an empty value would clear its field
	saved, err := rs.cfg.Register.Set(ctx, &registerv1.SetRowRequest{Name: target, Values: values})
	switch {
	case err != nil && fault.KindOf(err) == fault.NotFound:
		return nil, fault.Of(err).Try("warren register search WORD; a customer's person needs --customer CODE")
	case err != nil:
		return nil, err
	case len(saved.GetConflicts()) > 0:
		return nil, fault.New(fault.Conflict, "somebody else has just changed that row").Try("again")
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r.row = saved.GetRow().GetId()
	return &browserv1.SaveDeviceResponse{Row: r.row, Name: saved.GetRow().GetName()}, nil
}

// checkTarget refuses a second row for one report, and the row of a machine that reports for itself.
func (rs *Rooms) checkTarget(ctx context.Context, target *registerv1.RowName, savedIn string) error {
	if savedIn != "" {
		if _, err := rs.cfg.Register.Get(ctx, &registerv1.GetRowRequest{Name: &registerv1.RowName{Row: savedIn}}); err == nil {
			return fault.New(fault.Conflict, "that device is in the register already").Try("warren register set components %s FIELD=VALUE, or remove that row first", savedIn)
		}
	}
	if target.GetRow() == "" {
		return nil
	}
	existing, err := rs.cfg.Register.Get(ctx, &registerv1.GetRowRequest{Name: target})
	if facts := existing.GetRow().GetFacts(); facts != nil && facts.GetRole() != "client" {
		return fault.New(fault.Conflict, "%s is monitored, so a browser's report does not describe it", facts.GetName()).Try("a WireGuard client, or a row that was typed or imported")
	}
	return err
}
