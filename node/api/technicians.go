package api

import (
	"context"
	"encoding/hex"

	warrenv1 "warren/api/warren/v1"
	"warren/node/directory"
)

// Technicians lists the technicians who are visible on this machine. It implements NodeService.
func (s nodeService) Technicians(ctx context.Context, _ *warrenv1.TechniciansRequest) (*warrenv1.TechniciansResponse, error) {
	log := memberOf(ctx).visibleLog()
	out := &warrenv1.TechniciansResponse{}
	for _, t := range log.Technicians() {
		node := t.Node.Short()
		if d, ok := log.Device(t.Node); ok {
			node = d.Name
		}
		out.Technicians = append(out.Technicians, &warrenv1.Technician{
			Name: t.Name, Key: hexKey(t.Key), Admin: t.Admin, Node: node, Revoked: t.Revoked, Until: directory.UnixOrZero(t.NotAfter),
			Mandates: mandatesOf(t), ServiceAccount: t.ServiceAccount,
		})
	}
	return out, nil
}

func hexKey(key []byte) string { return hex.EncodeToString(key) }
