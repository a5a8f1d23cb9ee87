package inventory

import (
	"context"

	fleetv1 "warren/api/warren/fleet/v1"
)

// platform is how a system answers. A machine answers as Linux does, from its files and
// programs. All but ownSources are safe for concurrent use.
type platform interface {
	// ownSources returns the sources of all sections but the watched files.
	ownSources(Config) []*source
	operatingSystem() *fleetv1.OperatingSystem
	needsReboot() bool
	// acceptedFirewall is a digest; empty where nobody has accepted one.
	acceptedFirewall() string
	// systemEncrypted and screenLock are a private machine's, and nil where unknown.
	systemEncrypted(context.Context) *bool
	screenLock(ctx context.Context, uid int) *bool
}

func (m machine) acceptedFirewall() string { return m.text(AcceptedFirewallFile) }

func (m machine) systemEncrypted(context.Context) *bool {
	mounts, _ := m.mounts() // without them it is unknown
	return m.rootEncrypted(mounts)
}
