package api

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/node/diagnostics"
	"warren/node/statedir"
)

// proxyFindings checks for `warren doctor` that the node's web proxy, if any, can reach a
// controller.
func (l *Local) proxyFindings(ctx context.Context) (out []*warrenv1.Finding) {
	controllers := l.Membership().Controllers
	if m := l.Joined.Load(); m != nil {
		_, known := m.controllerEndpoints()
		for _, e := range known {
			controllers = append([]statedir.Controller{{Node: e.Node.String(), Address: e.Address}}, controllers...)
		}
	}

	for _, f := range diagnostics.Proxy(ctx, l.Proxy, controllers) {
		out = append(out, findingOf(f.Check, f.OK, f.Hint, "%s", f.Detail))
	}
	return out
}
