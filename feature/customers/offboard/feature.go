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

// nodeParts holds the parts of the node that offboarding uses.
type nodeParts struct {
	view      *view.Cache
	caller    caller.Keys
	documents *documents.Client
	records   *records.Editor
	features  host.Features
}

// service implements OffboardingService.
type service struct {
	node  *nodeParts
	needs Needs
}

// Feature returns the feature that serves OffboardingService.
func Feature(needs Needs) host.Feature {
	parts := &nodeParts{}
	return host.Feature{
		Open: func(h host.Host) {
			*parts = nodeParts{view: h.Machine.View, caller: h.Caller, documents: h.Documents, records: h.Records, features: h.Features}
		},
		Local: func(l host.Local) []host.Route {
			s := service{parts, needs}
			return []host.Route{host.Service(rpc.Service(customerv1connect.RegisterOffboardingServiceHandler).Handler(s, l.Options()))}
		},
	}
}

// admin acts for the admin who has made a request, and signs with that admin's key.
type admin struct {
	*nodeParts
	needs Needs
	key   ed25519.PrivateKey
}

// asAdmin returns an admin that acts for the local caller. It fails if the caller is not an admin.
func (s service) asAdmin(ctx context.Context) (*admin, error) {
	_, key, err := s.node.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	return &admin{nodeParts: s.node, needs: s.needs, key: key}, nil
}

// trustLog returns the newest trust log, which may differ from one call to the next.
func (a *admin) trustLog() *trust.Log { return a.view.Now().Log }
