// Package names gives members and adopted hosts DNS names, and makes this machine
// resolve them.
//
//	trust log --> Lookup, Reverse --> Answer --> responder <-- systemd-resolved
//	          \-> All -------------------------> a block in /etc/hosts
//
// A member is DEVICE.MESH.internal, a host HOST.SITE.MESH.internal. Every look-up
// reads the trust log itself: there is no table to keep, and no other machine is
// asked. Nothing is forwarded, and resolv.conf is only read.
//
// A Publisher chooses between the two ways. What it tells systemd-resolved belongs to
// the mesh's network interface, and so ends with the process. A block in /etc/hosts
// outlives a killed process, until HostsFile.Remove is called.
package names
