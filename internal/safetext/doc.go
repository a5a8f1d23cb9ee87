// Package safetext makes text from devices, servers and people safe to show, log and send. Its
// results are valid UTF-8, which the strings of a protobuf message must be.
package safetext
