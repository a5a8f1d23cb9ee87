// Package gossip keeps a pool of members informed about each other: who is up, how long each
// member's trust log is, and which statements they have signed.
//
//	   overlay, port 419                          node
//	UDP ──► transport ──► guard ──► memberlist ──► peers ──► Picture, Notice
//	TCP ──►  (a peer?)   (genuine?)     │            │
//	                                    │            └─────► Behind: fetch from that peer
//	                                    ▼
//	                 statements ──► Merge (verifies) ──► if new, on to other peers
//
// Each member announces signed metadata of at most 512 bytes: the head of its log, the revision of
// its policy, a digest of its revocations, and whether it is going to sleep (SetPower). Picture
// returns this status for every peer. If a member is ahead of this machine, Config.Behind is called
// to fetch from it, after a short delay in which a controller may deliver the update anyway.
//
// Statements (keys, endpoints, revocations) are sent in packets to a few members at a time, and
// each member passes on the statements that were new to it. Lost statements arrive with the next
// push/pull, in which two members compare their statements every half minute.
//
// memberlist (SWIM) detects who is up. It trusts all input, so a guard first decodes, checks and
// re-encodes every message. The guard accepts only messages from configured peers and about
// members, and only metadata that its member has signed. One peer's claim that a member is dead is
// a suspicion, which a live member refutes; the same claim from two peers is believed. Accusations
// cannot raise a member's incarnation number beyond the limit that it has signed.
//
// Guarantees:
//   - Gossip authorises nobody, and only a statement whose signature Merge has checked can revoke.
//     A lie can make a machine look offline for some seconds.
//   - Peers that Apply removes are gone from Picture before it returns, and none of their messages
//     is read after that.
//   - Packets fit a tunnel with an MTU of 1,280.
//   - Each peer may send 100 packets, 10 streams, 200 new key or endpoint statements and 50 new
//     revocations a second, and 1 MiB in a stream. Full queues drop messages, which arrive again.
//   - Broadcast does not block. Run returns with no goroutine left.
//
// Adding a type of statement, such as "warren/checkpoint/v1" of the controllers' audit log, takes
// three steps. The statement must fit MaxStatement, and fits a packet up to MaxBroadcast.
//  1. List the type in isGossipType.
//  2. If a newer statement replaces an older one, have peekSubject return its node and counter.
//     Otherwise it is identified by its hash, so that two differing statements both spread.
//  3. Have Merge (node/gossip.go) verify it, Facts list it, and its signer call Broadcast.
//
// The package dials only through the overlay, keeps nothing on disk, and leaves the choice of paths
// to mesh/engine. A crashed machine shows as online for 7 to 10 s, and a machine can learn only
// from its own peers.
//
// In a large mesh, a machine's peers are a small pool that node/plan chooses. While a controller is
// reachable these peers are "quiet": the controller's report replaces their responses to probes, so
// that no tunnel has to stay open. A member that loses the controllers is "stranded": it probes its
// pool, which then responds. It shows a crashed machine as online for 16 s longer, so that a slow
// and lossy network causes no false death.
package gossip
