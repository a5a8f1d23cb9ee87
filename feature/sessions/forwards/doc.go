// Package forwards is the technician's side of port forwards.
//
// A Tunnel is one session of the verb "forward", opened through any client.Opener. A Table runs the
// forwards of a node. It owns their listeners, and opens a new Tunnel whenever one is lost. It also
// stores the kept forwards, which outlive their command and the node's restarts.
//
//	warren forward --local socket--> Table --> Tunnel ==== session ====> device
//	a program ---------------------> listener --'
//
// Forwarded bytes never pass through the process of the CLI command. A local port stays bound while
// its device is unreachable. The node may run as root, so a Table binds a privileged port only for
// callers who could bind it themselves. All errors are faults.
package forwards
