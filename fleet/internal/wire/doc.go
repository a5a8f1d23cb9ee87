// Package wire weighs an encoded message before it is decoded, since two bytes on the wire
// can be a hundred in memory.
package wire
