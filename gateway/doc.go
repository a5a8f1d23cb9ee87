// Package gateway is the subsystem for equipment that cannot run warren: the networks behind a
// member, the hosts in those networks, and stock WireGuard clients.
//
// This package only defines the contract: node/plan computes a Plan, and the sub-packages converge
// to it. They import nothing from other subsystems except mesh/identity.
package gateway
