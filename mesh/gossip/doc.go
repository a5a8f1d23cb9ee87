// Package gossip keeps a pool of members told about each other: who is up, how
// far each one's log goes, and the statements they sign.
//
//	   overlay, port 419                          node
//	UDP ──► transport ──► guard ──► memberlist ──► peers ──► Picture, Notice
//	TCP ──►  (a peer?)   (genuine?)     │            │
//	                                    │            └─────► Behind: fetch there
//	                                    ▼
//	                 statements ──► Merge (verifies) ──► news: on to others
//
// Each member says of itself, in at most 512 bytes that it signs: the head of
// its log, the revision of its policy, a digest of its revocations, and whether it
// goes to sleep (SetPower). Where a member holds more than this machine, Behind is
// called to fetch it from there, after a moment in which a controller may bring it
// anyway. Statements (keys, endpoints, revocations) go to a few members at a time in
// packets, and each passes on what was new to it. What was lost comes with the next
// push/pull: every half minute two members compare what they hold.
//
// memberlist (SWIM) finds out who is up. It believes whoever reaches it, so a
// guard reads every byte before it and writes it anew: from peers of the plan
// only, of members only, and of a member only what that member signed. One voice
// that calls another dead is a suspicion, which the living refute; two are a
// death. Accusations cannot push a member's numbers beyond what it signed for.
//
// Promises. Nothing said here authorises anybody, and nothing revokes but a
// statement whose signature Merge has checked: a lie can make a machine look
// offline for some seconds. Peers that Apply leaves out are gone from Picture before it returns,
// and nothing of theirs is read after that. Packets fit a tunnel of MTU 1,280.
// What comes in is bounded: 100 packets, 10 streams, 200 new facts and 50 new
// revocations a second of each peer, and 1 MiB a stream; queues that are full drop,
// and what they drop comes again.
// Broadcast does not block. Run returns with no goroutine left.
//
// A further type of statement, such as "warren/checkpoint/v1" of the
// controllers' audit log, takes three steps: name it in travels; say in glance
// what it is the newest word on, its node and counter, or leave it to be named by
// its own hash where two that differ shall meet; and have Merge (node/gossip.go)
// verify it, Facts list the ones held, and whoever signs one call Broadcast. It
// must fit MaxStatement, and fits a packet up to MaxBroadcast.
//
// It dials through the overlay only, keeps nothing on disk, and does not choose
// paths: those are the engine's. A crashed machine shows as online for 7 to 10 s,
// and a machine learns only what one of its peers knows.
//
// In a large mesh the peers are the few of a small pool, which node/plan chooses, and
// they are quiet while a controller answers: its word stands in for their answers to
// probes, so that no tunnel has to stay open. A member that loses the controllers
// probes its pool, and is answered. It shows a crashed machine as online for 16 s
// longer, so that a slow and lossy network causes no false death.
package gossip
