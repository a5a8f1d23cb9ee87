package inventory

import (
	"context"

	fleetv1 "warren/api/warren/fleet/v1"
)

// platform is the part of the inventory that differs between operating systems. The type machine
// implements it for Linux. All methods except platformSources are safe for concurrent use.
type platform interface {
	// platformSources returns the sources of all sections except certificates and backups, which
	// are the same on every system.
	platformSources(Config) []*source
	operatingSystem() *fleetv1.OperatingSystem
	needsReboot() bool
	// acceptedFirewall returns the digest of the firewall rules that an admin has accepted, or "".
	acceptedFirewall() string
	// systemEncrypted and locksScreen are used only on a private machine. They return nil if the
	// answer is unknown.
	systemEncrypted(context.Context) *bool
	locksScreen(ctx context.Context, uid int) *bool
}

func (m machine) acceptedFirewall() string { return m.readText(AcceptedFirewallFile) }

func (m machine) systemEncrypted(context.Context) *bool {
	mounts, _ := m.localMounts() // without mounts, the result is nil
	return m.rootEncrypted(mounts)
}
