// Package safetext makes text from devices, servers and people fit to be shown, logged and sent. What
// it returns is valid UTF-8, without which a protobuf message cannot be encoded.
package safetext
