package introduction

import (
	"context"
	"sync"
	"time"

	"warren/internal/retry"
)

// keepaliveInterval is below the minute for which Windows Firewall remembers a UDP flow.
const keepaliveInterval = 50 * time.Second

// KeepFirewallOpen pings the controllers until ctx ends, so that they can reach this machine.
// Only a large mesh without a relay needs that: in a small one, gossip has the same effect.
func (in Introducer) KeepFirewallOpen(ctx context.Context) error {
	for wait := attemptTime; retry.Pause(ctx, wait); wait = keepaliveInterval {
		tunnel := in.Tunnel()
		if !tunnel.Large || len(tunnel.Relays) > 0 {
			continue
		}

		var pinging sync.WaitGroup
		for _, controller := range in.Controllers() {
			if controller != tunnel.Self {
				pinging.Go(func() { _, _ = in.Engine.Ping(ctx, controller) }) // status reports a controller that is down
			}
		}
		pinging.Wait()
	}
	return nil
}
