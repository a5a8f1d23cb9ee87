package agentless

import (
	"warren/feature/agentless/sources"
	"warren/node/host"
)

// Agentless is monitoring without an agent, for one node.
type Agentless struct {
	Sources sources.Sources
}

// Features are its parts for technicians, controllers and pollers.
func (a *Agentless) Features() host.Features {
	return host.Features{
		a.Sources.Feature(),
	}
}
