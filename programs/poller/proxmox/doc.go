// Package proxmox is the kind of source whose device set is the virtual machines and containers of
// a Proxmox VE cluster or node.
//
// One call to /cluster/resources lists all guests with their states and counters. A guest's details
// (its MAC addresses, IP addresses and UUID) take two more calls. They are therefore read only when
// the guest has changed, and every ten minutes. Each poll spends a limited time on details.
//
// The cluster's list lags by about ten seconds, so for a while after an order the guest is read
// directly. Open ports are not reported, since Proxmox's firewall spreads them over options,
// groups, macros and aliases on three levels.
package proxmox
