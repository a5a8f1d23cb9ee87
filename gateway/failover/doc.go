// Package failover chooses, on each member, the gateway that a network's packets
// go to.
//
// While a network is in use, and for a minute after, its gateways are asked once a
// second how well they reach it. The first that reaches it best gets the packets.
// A gateway loses them at once on its own word, or after 3 s of silence while
// another answers. It gets them back after 15 s of steady answers, and that time
// doubles whenever it fails again soon.
//
// Members decide alone: no controller takes part, and two members may differ. While
// no network is in use there is no timer and no traffic.
package failover
