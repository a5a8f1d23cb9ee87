// Package subnet is the kind of source that finds the devices on a LAN. One poll is one sweep:
//
//	ARP, and mDNS and SSDP by multicast ──> each address ──────────────> merge ──> Reading.Hosts
//	(on the poller's own links)             ping, TCP ports, SNMP, IPMI,
//	                                        mDNS, SSDP, then HTTP
//
// With CAP_NET_RAW, a sweep of a directly attached network probes only the addresses that answer
// ARP. Without that capability, and on a routed subnet, it probes every address, slowly enough not
// to overflow the kernel's neighbour table.
//
// A sweep contacts only addresses of its subnet, and follows no redirects. It sends no text to a
// printer's port 9100, since the printer would print the text.
//
// makers.gz is made of the IEEE Registration Authority's public listing of MAC address blocks,
// as Debian's package ieee-data 20220827.1 has it. To renew it, install that package and run
// go test -C programs/poller ./subnet -run TestMakers -update.
package subnet
