package calls

import (
	"context"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/reflect/protoreflect"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/node/fault"
)

// maxNamed limits the devices that one request names, since each takes a search.
const maxNamed = 100

// resolveDevices puts IDs in the place of names in a request. A service would take a name for the ID of a
// device that has nothing to report.
func (c Call) resolveDevices(ctx context.Context, services *connect.Client, req protoreflect.Message) error {
	field := fieldOf(req, c.devices)
	if field == nil || !req.Has(field) {
		return nil
	}
	if !field.IsList() {
		id, err := deviceID(ctx, services, req.Get(field).String())
		req.Set(field, protoreflect.ValueOfString(id))
		return err
	}

	words := req.Mutable(field).List()
	if words.Len() > maxNamed {
		return fault.New(fault.Invalid, "%s takes at most %d devices", c.devices, maxNamed).Try("several calls, or none for all devices")
	}
	for i := range words.Len() {
		id, err := deviceID(ctx, services, words.Get(i).String())
		if err != nil {
			return err
		}
		words.Set(i, protoreflect.ValueOfString(id))
	}
	return nil
}

func deviceID(ctx context.Context, services *connect.Client, word string) (string, error) {
	found, err := fleetv1connect.NewSearchServiceClient(services).Search(ctx, &fleetv1.SearchRequest{Selector: []string{word}, RecordsOnly: true, Limit: 2})
	if err != nil {
		return "", err
	}
	if len(found.GetHits()) != 1 {
		return "", fault.New(fault.Invalid, "%.80q stands for %d devices, and not for one", word, found.GetTotal()).Try("the name or the id of a device")
	}
	return found.GetHits()[0].GetRecord().GetId(), nil
}
