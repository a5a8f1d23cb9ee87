package offboard

import (
	"context"
	"crypto/ed25519"

	"warren/api/warren/customer/v1/customerv1connect"
	"warren/consensus/trust"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/documents"
	"warren/node/host"
	"warren/node/records"
	"warren/node/view"
)

// kernel is what offboarding uses of a node.
type kernel struct {
	view      *view.Cache
	caller    caller.Keys
	documents *documents.Client
	records   *records.Editor
	features  host.Features
}

// service implements OffboardingService.
type service struct {
	kernel *kernel
	needs  Needs
}

// Feature serves OffboardingService.
func Feature(needs Needs) host.Feature {
	k := &kernel{}
	return host.Feature{
		Open: func(h host.Host) {
			*k = kernel{view: h.Machine.View, caller: h.Caller, documents: h.Documents, records: h.Records, features: h.Features}
		},
		Local: func(l host.Local) []host.Route {
			s := service{k, needs}
			return []host.Route{host.Service(rpc.Service(customerv1connect.RegisterOffboardingServiceHandler).Handler(s, l.Options()))}
		},
	}
}

// admin acts for the admin who has made one request, and signs with their key.
type admin struct {
	*kernel
	needs Needs
	key   ed25519.PrivateKey
}

// asAdmin refuses a local caller who is no admin.
func (s service) asAdmin(ctx context.Context) (*admin, error) {
	_, key, err := s.kernel.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	return &admin{kernel: s.kernel, needs: s.needs, key: key}, nil
}

// log returns the newest trust log, which may differ from one call to the next.
func (a *admin) log() *trust.Log { return a.view.Now().Log }
