package program

import (
	"context"
	"log/slog"
	"net/http"
	"os"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/internal/embedded"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/fault"
)

// RunStandalone runs the telemetry program without a mesh, in a temporary folder, until use
// returns. use gets a client whose requests count as an admin's. That is enough to check and test
// settings files.
func RunStandalone(ctx context.Context, use func(rpc.HTTPClient) error) error {
	const self = "alone"
	dir, err := os.MkdirTemp("", "warren-telemetry")
	if err != nil {
		return fault.New(fault.Unavailable, "no temporary folder: %w", err).Try("again with TMPDIR set to a folder that you can write to")
	}
	defer func() { _ = os.RemoveAll(dir) }()

	p := embedded.Program{Image: NewImage(), Dir: dir, Log: slog.New(slog.DiscardHandler)}
	return p.Run(ctx, func(ctx context.Context, transport http.RoundTripper) error {
		_, err := newRosterSender(transport).sendRoster(ctx, fleet.NewRoster(&fleetv1.Roster{
			Self: self, Controllers: []string{self}, Readers: []*fleetv1.Reader{{Node: self, Name: self, Admin: true, All: true}},
		}), nil)
		if err != nil {
			return err
		}

		return use(&http.Client{Transport: controller.RoundTripper(func(r *http.Request) (*http.Response, error) {
			r = r.Clone(r.Context())
			r.Header.Set(fleet.CallerHeader, self)
			return transport.RoundTrip(r)
		})})
	})
}
