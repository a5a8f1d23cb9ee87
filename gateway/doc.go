// Package gateway is the subsystem for what cannot run warren: the networks behind
// a member, the hosts in them, and stock WireGuard clients.
//
// This package is the contract: Plan is what node/plan computes and the
// sub-packages converge to. They import no other subsystem but mesh/identity.
package gateway
