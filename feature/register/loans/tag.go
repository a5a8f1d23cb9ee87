package loans

import (
	"context"
	"slices"

	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/feature/register/book"
	"warren/node/fault"
)

// laptopTag tells monitoring that a machine may be switched off.
const laptopTag = "laptop"

// inviteTags returns the requested tags, with laptopTag if the component is a laptop.
func inviteTags(component *book.Row, requestedTags []string) []string {
	if isLaptop(component) != yes || slices.Contains(requestedTags, laptopTag) {
		return requestedTags
	}
	return append(slices.Clone(requestedTags), laptopTag)
}

// tagMember adds laptopTag to a shipped laptop that is already a member of the mesh, and so gets no
// tag from an invite. It reports the outcome in the response. A failure does not undo the shipment.
func (q request) tagMember(ctx context.Context, component *book.Row, response *registerv1.LoanStepResponse) {
	device := component.Facts
	if isLaptop(component) != yes || device == nil {
		return
	}
	// These devices need no tag. Agentless devices and WireGuard clients run no agent, and
	// monitoring lets a technician's machine be switched off anyway.
	if slices.Contains([]string{"agentless", "client", invite.RoleTechnician}, device.GetRole()) {
		return
	}

	changed, err := q.addLaptopTag(ctx, device)
	if err != nil {
		response.Untagged = device.GetName()
		response.UntaggedReason = fault.Of(err).Message
	} else if changed {
		response.Tagged = device.GetName()
	}
}

// addLaptopTag adds laptopTag to a device's signed record, which only an admin may do. changed is
// false if the record has the tag already.
//
// Anybody who may write rows can declare any device to be a laptop. So addLaptopTag signs only for
// a member with the role "device", and only if the tag changes nobody's rights.
func (q request) addLaptopTag(ctx context.Context, device *registerv1.Facts) (changed bool, _ error) {
	edit := &warrenv1.RecordEdit{Devices: []string{device.GetDevice()}, AddTags: []string{laptopTag}}
	preview, err := q.needs.Records.Preview(ctx, &warrenv1.PreviewRecordsRequest{Edit: edit})
	if err != nil {
		return false, err
	}

	switch effect := preview.GetEffect(); {
	case len(effect.GetRecords()) == 0:
		return false, nil
	case device.GetRole() != invite.RoleDevice:
		return false, fault.New(fault.Conflict, "it is a %s", device.GetRole())
	case len(effect.GetAccess())+len(effect.GetAllowed())+len(effect.GetDenied()) > 0:
		return false, fault.New(fault.Conflict, "the tag would change what the policy allows")
	}

	_, err = q.needs.Records.Change(ctx, &warrenv1.ChangeRecordsRequest{Edit: edit, Shown: preview.GetShown()})
	return err == nil, err
}
