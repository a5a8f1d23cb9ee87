//go:build !linux

package pktinfo

import (
	"net"
	"net/netip"
)

// On these systems routing chooses the source address of replies.

func enablePacketInfo(*net.UDPConn)          {}
func parseDestination([]byte) netip.Addr     { return netip.Addr{} }
func sourceControlMessage(netip.Addr) []byte { return nil }
