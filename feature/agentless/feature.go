package agentless

import (
	"warren/feature/agentless/discovery"
	"warren/feature/agentless/polling"
	"warren/feature/agentless/sources"
	"warren/feature/agentless/tracker"
	"warren/node/host"
)

// Agentless is monitoring without an agent, for one node.
type Agentless struct {
	Sources   sources.Sources
	Poller    polling.Poller
	Tracker   tracker.Tracker
	Discovery discovery.Discovery
}

// Features connects the parts for technicians, controllers and pollers, and returns them.
func (a *Agentless) Features(storage tracker.Storage) host.Features {
	a.Discovery.Sources = &a.Sources
	a.Poller.Swept = a.Discovery.Swept
	a.Tracker.CannotPoll = a.Poller.CannotPoll
	return host.Features{
		a.Sources.Feature(),
		a.Poller.Feature(),
		a.Tracker.Feature(storage),
		a.Discovery.Feature(),
	}
}
