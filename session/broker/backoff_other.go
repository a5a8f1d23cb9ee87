//go:build !linux

package broker

import "net"

func boundBackOff(net.Conn) {}
