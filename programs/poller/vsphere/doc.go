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
// Polls and orders that run at the same time share one login, which the last of them ends. A
// login that could not be ended is used again, so there is never a second one. After a refused
// password there is a pause, since vSphere locks accounts.
//
// A tag is shown as CATEGORY=NAME, and as NAME alone where its category has the same name.
package vsphere
