// Package tiles encodes the changes to a remote desktop's picture as frames, without loss.
//
//	grabbed pixels --> Encoder: moved rows  --> copies  --\
//	                   (previous  changed    --> tiles   ----> frame --> page
//	                    picture)  their pixels --> codec -/
//
// A frame, all numbers little-endian:
//
//	number 4 · time 4 (ms) · codec 1 · flags 1 · copies 2 · tiles 2 · raw 4
//	copies x (source x, y, width, height, destination x, y; 2 each)
//	tiles x (x, y, width, height; 2 each)
//	the tiles' pixels, row by row, R G B 255, as one zstd frame or encoded by package predict
//
// The caller chooses the codec for each frame: zstd is fast, and prediction makes fewer bytes.
//
// Copies are applied first, in order, and a copy's source may overlap its destination. The encoder
// keeps the picture as the viewer has it, so a change that did not fit into one frame is found
// again by comparison.
//
// An Encoder is not safe for concurrent use, does no I/O and reads no clock. The browser decodes
// the frames; package tilestest has a decoder for tests.
package tiles
