// Package dialect translates between the topics and payloads of sensors and package sensor: flat
// JSON, Home Assistant's discovery, Zigbee2MQTT, Tasmota and Shelly.
//
// A dialect reads messages into the table of its Hub, and builds commands. It sends nothing itself:
// the Hub collects the subscriptions that it needs, and its questions, which are messages that ask
// devices to describe themselves. No question changes a device.
//
// Nothing here is safe for concurrent use, and nothing does I/O.
package dialect
