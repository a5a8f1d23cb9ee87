package calls

import (
	"context"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/reflect/protoreflect"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/node/fault"
)

// maxDevicesPerRequest limits how many devices a request may name, since each name costs a search.
const maxDevicesPerRequest = 100

// resolveDevices replaces the device names in a request by IDs. The services accept only IDs. They
// would treat a name as an unknown ID, and return an empty answer without an error.
func (c Call) resolveDevices(ctx context.Context, services *connect.Client, req protoreflect.Message) error {
	field := fieldByJSONName(req, c.deviceField)
	if field == nil || !req.Has(field) {
		return nil
	}

	if !field.IsList() {
		id, err := lookUpDeviceID(ctx, services, req.Get(field).String())
		req.Set(field, protoreflect.ValueOfString(id))
		return err
	}

	names := req.Mutable(field).List()
	if names.Len() > maxDevicesPerRequest {
		return fault.New(fault.Invalid, "%s takes at most %d devices", c.deviceField, maxDevicesPerRequest).Try("several calls, or none for all devices")
	}
	for i := range names.Len() {
		id, err := lookUpDeviceID(ctx, services, names.Get(i).String())
		if err != nil {
			return err
		}
		names.Set(i, protoreflect.ValueOfString(id))
	}
	return nil
}

func lookUpDeviceID(ctx context.Context, services *connect.Client, nameOrID string) (string, error) {
	found, err := fleetv1connect.NewSearchServiceClient(services).Search(ctx, &fleetv1.SearchRequest{Selector: []string{nameOrID}, RecordsOnly: true, Limit: 2})
	if err != nil {
		return "", err
	}
	if len(found.GetHits()) != 1 {
		return "", fault.New(fault.Invalid, "%.80q stands for %d devices, and not for one", nameOrID, found.GetTotal()).Try("the name or the id of a device")
	}
	return found.GetHits()[0].GetRecord().GetId(), nil
}
