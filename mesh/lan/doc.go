// Package lan lets the members of a mesh find each other in a shared LAN by multicast. They need
// this when no controller is up and the addresses on disk are outdated.
//
//	own statements ──► encrypt ──► 239.255.119.97, ff12::7761:7272:656e
//	                               UDP 41824, one hop, every interface
//	others' datagrams ──► on-link? ──► rate limit ──► decrypt ──► Directory ──► plan
//
// A machine announces its own key and endpoint statements when it starts and whenever they change.
// It sends queries while it has lost the other members, and responds to their queries. Only the
// signed statements in an announcement have any effect, and mesh.Directory verifies them, so an
// announcement can neither grant access nor redirect traffic.
//
// An announcement is encrypted with XChaCha20-Poly1305, under a key derived from the mesh ID. A
// stranger in a café learns that somebody runs warren, but not the mesh, the machine or its
// addresses. Members, former members and holders of an invite know the mesh ID. They can learn that
// members of this mesh are present, and their node IDs, public keys and addresses. Only members get
// a response. A replayed query gets one within the clock tolerance of five minutes, and later only
// if its statements are new.
//
// Guarantees: a datagram has at most 1,200 bytes. A machine sends at most one response in ten
// seconds after a burst of three, and that response goes to the group and serves all queries. Input
// is rate-limited for each source and in total. A datagram that cannot be decrypted is dropped
// silently. Announcements are sent to groups whose scope is one link, with a hop limit of 1.
//
// Discovery fails if a network drops multicast, as guest networks often do. It fails with a warning
// for statements beyond 1,200 bytes, which is about 15 long IPv6 endpoints. A machine sends no
// queries while any controller responds to it, even a controller with outdated endpoints.
//
// A member also helps a technician to reach a machine in its LAN that is cut off. Beacon.Ask gives
// that machine the technician's current keys, and gets a response by unicast, which only the limit
// on input bounds. A Forwarder then passes the tunnel's packets on.
package lan
