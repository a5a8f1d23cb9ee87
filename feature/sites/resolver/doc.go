// Package resolver lets other programs on this machine resolve the mesh's DNS names.
//
//	trust log --> Lookup, Reverse --> Answer --> responder <-- systemd-resolved
//	          \-> All -------------------------> a block in /etc/hosts
//
// The names come from package names, which provides Lookup, Reverse and All. No query is forwarded,
// and resolv.conf is never changed.
//
// A Publisher chooses between systemd-resolved and /etc/hosts. Its settings in systemd-resolved
// belong to the mesh's network interface, so they disappear when the process ends. A block in
// /etc/hosts outlives a killed process, until HostsFile.Remove is called.
package resolver
