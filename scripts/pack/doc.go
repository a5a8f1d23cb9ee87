// Command pack compresses what the binary carries: a program with zstd, a folder as
// a zip archive.
//
//	go run ./scripts/pack PROGRAM PACKED.zst
//	go run ./scripts/pack FOLDER PACKED.zip
//
// It uses the libraries that unpack them and stores no times, so that the bytes
// depend on go.mod alone.
package main
