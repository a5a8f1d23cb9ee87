// Package simulated simulates MQTT sensors for the demo, tests and benchmarks.
//
// Each sensor publishes flat JSON on sensors/NAME/state, with its model, firmware, area, battery,
// temperature, humidity and settings. It accepts a JSON object of settings on sensors/NAME/set, and
// a firmware version as plain text on sensors/NAME/update. All sensors share one connection to a
// broker.
package simulated
