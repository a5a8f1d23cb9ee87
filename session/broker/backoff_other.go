//go:build !linux

package broker

import "net"

// boundBackOff does nothing: TCP's retransmission back-off is limited on Linux only.
func boundBackOff(net.Conn) {}
