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

// inviteTags are the tags that were asked for, and laptopTag if the component is a laptop.
func inviteTags(component *book.Row, asked []string) []string {
	if isLaptop(component) != yes || slices.Contains(asked, laptopTag) {
		return asked
	}
	return append(slices.Clone(asked), laptopTag)
}

// tagMember tags a shipped laptop that is a member already, and says in out how that went. The
// shipment stands either way.
func (q request) tagMember(ctx context.Context, component *book.Row, out *registerv1.LoanStepResponse) {
	device := component.Facts
	if isLaptop(component) != yes || device == nil {
		return
	}
	// The first two run no agent, and a technician's machine may be switched off without a tag.
	if slices.Contains([]string{"agentless", "client", invite.RoleTechnician}, device.GetRole()) {
		return
	}
	changed, err := q.signTag(ctx, device)
	if err != nil {
		out.Untagged = device.GetName()
		out.UntaggedReason = fault.Of(err).Message
	} else if changed {
		out.Tagged = device.GetName()
	}
}

// signTag adds the tag, which only an admin can do. Since anybody who writes rows can call any
// device a laptop, it signs only for a plain device, and only if the tag changes nobody's rights.
func (q request) signTag(ctx context.Context, device *registerv1.Facts) (changed bool, _ error) {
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
