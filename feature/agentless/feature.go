package agentless

import "warren/node/host"

// Agentless is monitoring without an agent, for one node.
type Agentless struct{}

// Features are its parts for technicians, controllers and pollers.
func (a *Agentless) Features() host.Features {
	return host.Features{}
}
