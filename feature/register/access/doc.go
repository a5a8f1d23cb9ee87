// Package access makes the report on remote access.
//
//	the policy            --> who can reach which machines, hosts and routes
//	this machine's pings  --> direct or relayed, and the round trip
//	inventories, posture  --> remote machines without encryption or a screen lock
//	the register          --> which machines are laptops, or on loan
//
// The report needs neither a controller nor the right to read the register. Any value that is
// unavailable without them is shown as unknown, and a warning at the top of the report says so. The
// report shows only the network paths from this machine, because no member tells others about its
// own paths.
package access
