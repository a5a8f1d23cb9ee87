// Package dialect translates between sensors' MQTT messages and package sensor. A dialect is a
// convention for topics and payloads. The dialects are flat JSON, Home Assistant's discovery,
// Zigbee2MQTT, Tasmota and Shelly.
//
// A dialect reads messages into the sensor table of its Hub, and builds commands. It sends nothing
// itself. Instead, the Hub collects the dialect's subscriptions and questions for the caller to
// send. A question is a message that asks a device to describe itself, and never changes the
// device.
//
// Nothing here is safe for concurrent use, and nothing does I/O.
package dialect
