// Package client is one connection to an MQTT broker, in version 5 or 3.1.1.
//
// It subscribes at QoS 0, at which brokers deliver most retained messages, and publishes at QoS 1.
// Its session is clean, so that the broker never repeats a command. Its ID is random unless the
// caller gives one, so that no two connections push each other off.
//
// The package frames the packets itself, so a payload over the limit is skipped as it arrives
// and never held in memory. It does not dial or reconnect.
package client
