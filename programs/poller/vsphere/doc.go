// Package vsphere is the kind of source whose device set is the virtual machines of a vCenter or of
// an ESXi host.
//
//	SOAP at /sdk ──┬── the property collector: machines, hosts and clusters
//	               └── the performance manager: the series, from the real-time statistics
//	REST at /rest ──── tags, which only vCenter has
//
// The source is online if its machines can be listed. If another part fails, only its data is
// missing.
//
// Polls and orders that run at the same time share one login, and the last of them logs out. If
// logging out fails, the login is used again, so there is never a second one. After a refused
// password, further logins wait for a while, since vSphere locks accounts.
//
// A tag is shown as CATEGORY=NAME, or as NAME alone if its category has the same name.
package vsphere
