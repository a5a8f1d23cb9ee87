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
		Open: func(h host.Host) { *k = kernel{h.Machine.View, h.Caller, h.Documents, h.Records, h.Features} },
		Local: func(l host.Local) []host.Route {
			s := service{k, needs}
			return []host.Route{host.Service(rpc.Service(customerv1connect.RegisterOffboardingServiceHandler).Handler(s, l.Options()))}
		},
	}
}

// admin is the caller of one request.
type admin struct {
	*kernel
	needs  Needs
	person trust.Technician
	key    ed25519.PrivateKey
}

func (s service) admin(ctx context.Context) (*admin, error) {
	person, key, err := s.kernel.caller.Admin(ctx)
	return &admin{s.kernel, s.needs, person, key}, err
}

func (a *admin) log() *trust.Log { return a.view.Now().Log }
