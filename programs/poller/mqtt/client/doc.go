// Package client implements one connection to an MQTT broker, in version 5 or 3.1.1.
//
// The client subscribes at QoS 0, because brokers drop fewer retained messages at that level, and
// publishes at QoS 1. It starts a clean session, so that the broker never repeats a command. Its
// client ID is random unless the caller gives one, because a broker ends a connection when another
// one logs in with the same ID.
//
// The package frames the packets itself, so that a payload over the limit is skipped as it arrives
// and is never held in memory. The package does not dial or reconnect.
package client
