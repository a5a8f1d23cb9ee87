// Package forwards is the technician's side of port forwards.
//
// A Tunnel is one session of the verb forward, over any client.Opener. A Table runs
// the forwards of a node: it holds their listeners, opens a new Tunnel whenever one
// is lost, and stores those that are kept.
//
//	warren forward --local socket--> Table --> Tunnel ==== session ====> device
//	a program ---------------------> listener --'
//
// Forwarded bytes never pass through the verb's process. A local port stays bound
// while its device is away. The node may be root, so a Table binds privileged
// ports only for callers who could themselves. All errors are faults.
package forwards
