// Package resolver makes the programs of this machine resolve the mesh's DNS names.
//
//	trust log --> Lookup, Reverse --> Answer --> responder <-- systemd-resolved
//	          \-> All -------------------------> a block in /etc/hosts
//
// The names come from package names. Nothing is forwarded, and resolv.conf is only
// read.
//
// A Publisher chooses between the two ways. What it tells systemd-resolved belongs to
// the mesh's network interface, and so ends with the process. A block in /etc/hosts
// outlives a killed process, until HostsFile.Remove is called.
package resolver
