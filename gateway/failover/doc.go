// Package failover chooses, on each member, the gateway that a network's packets
// go to.
//
// While a network is in use, and for a minute after its last packet, the member asks each of the
// network's gateways once a second how well it reaches the network. The packets go to the gateway
// with the best answer, and among equals to the first in the order of preference.
//
// A gateway loses the traffic at once if it reports that it does not reach the network, or after
// 3 s of silence while another gateway answers. It gets the traffic back after 15 s of steady
// answers, and that hold time doubles whenever it fails again soon.
//
// Each member decides alone: no controller takes part, and two members may choose different
// gateways. While no network is in use there is no timer and no traffic.
package failover
