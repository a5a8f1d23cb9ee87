package agentless

import (
	"warren/feature/agentless/discovery"
	"warren/feature/agentless/polling"
	"warren/feature/agentless/sources"
	"warren/feature/agentless/tracker"
	"warren/node/host"
)

// Agentless holds one node's features for monitoring devices without an agent.
type Agentless struct {
	Sources   sources.Sources
	Poller    polling.Poller
	Tracker   tracker.Tracker
	Discovery discovery.Discovery
}

// Features connects the features for technicians, controllers and pollers to each other, and
// returns them.
func (a *Agentless) Features(storage tracker.Storage) host.Features {
	a.Discovery.Sources = &a.Sources
	a.Poller.OnSweep = a.Discovery.RecordSweep
	a.Tracker.UnableReasonOf = a.Poller.UnableReasonOf

	return host.Features{
		a.Sources.Feature(),
		a.Poller.Feature(),
		a.Tracker.Feature(storage),
		a.Discovery.Feature(),
	}
}
