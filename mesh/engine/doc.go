// Package engine carries packets between this machine and its peers.
//
// It is the only package that uses Tailscale's wgengine and magicsock ("the library"), and it
// drives them without Tailscale's servers. Apply supplies the peers, their addresses and the packet
// rules. Endpoints returns the addresses at which this machine can be reached.
//
//	              Apply(mesh.Config)            Endpoints, Peers
//	                     |                             ^
//	               +-----v-----------------------------+----+
//	programs <-TUN-+-> rules, guard <-> WireGuard <-> disco -+-> UDP port
//	Listen, Dial <-+-> gVisor                                |
//	               +----------------------------------------+
//
// Overlay packets end in one of two IP stacks. In ModeKernel a TUN device passes them to the
// operating system, and Listen and Dial use its sockets, unless the host's firewall blocks the
// node's own ports (see bypass). In ModeUserspace they end in gVisor, a TCP/IP stack inside this
// process, which only Listen, ListenPacket and Dial reach; nothing is forwarded to ports of the
// host. With Options.Loopback nothing leaves the machine: the kernel drops packets from elsewhere,
// and only loopback endpoints are published and tried.
//
// Guarantees:
//   - Apply is idempotent, changes only the settings that differ, and never stops half-way. Once it
//     returns, no packet passes to or from a removed peer, and a TCP connection whose rule is gone
//     is reset.
//   - Methods may be called from any goroutine. Ping, Open and Dial can block until ctx ends, or
//     for five seconds in a Ping without a deadline. Nothing else blocks on the network.
//   - A tunnel that has worked recovers within ten seconds after either side restarts or moves,
//     provided that one side has data to send.
//   - Run owns all goroutines, and returns after they have ended. New already opens the port and
//     the device, so that errors show before "ready". Close is for callers that never call Run.
//
// Two machines that cannot reach each other connect through one of Config.Relays. A relay is a
// member that carries their messages, and also their packets if NAT traversal fails. Each machine
// waits for messages at its nearest relay, called its Home, and publishes which relay that is. If
// the home relay carries nothing for two to four seconds, the machine moves to a working relay.
//
// The package does not handle membership, names or presence (Peers reports traffic, not who is up).
// The relay server is in mesh/relay; ServeRelay only passes peers' requests to its packet relay.
package engine
