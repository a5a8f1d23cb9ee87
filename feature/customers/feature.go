package customers

import (
	"warren/api/warren/customer/v1/customerv1connect"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/controller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/host"
	"warren/node/records"
	"warren/node/view"
)

// customers holds the parts of the node that this feature uses. Its methods act with the rights of
// the local caller in their context.
type customers struct {
	view        *view.Cache
	caller      caller.Keys
	devices     *directory.Devices
	documents   *documents.Client
	records     *records.Editor
	controllers *controller.Links
}

// service implements CustomerService.
type service struct{ customers *customers }

// Feature returns the feature that serves CustomerService.
func Feature() host.Feature {
	c := &customers{}
	return host.Feature{
		Open: func(h host.Host) {
			*c = customers{view: h.Machine.View, caller: h.Caller, devices: h.Devices, documents: h.Documents, records: h.Records, controllers: h.Controllers}
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(customerv1connect.RegisterCustomerServiceHandler).Handler(service{c}, l.Options()))}
		},
	}
}
