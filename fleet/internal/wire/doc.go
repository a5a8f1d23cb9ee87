// Package wire counts the values in an encoded protobuf message, so that an oversized message can
// be refused before it is decoded. Two bytes on the wire can take a hundred in memory.
package wire
