// Package mqtttest runs Debian's mosquitto for tests and benchmarks, and has a client that shares
// no code with the poller's.
package mqtttest
