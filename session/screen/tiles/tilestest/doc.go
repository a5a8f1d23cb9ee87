// Package tilestest paints the frames of package tiles as the viewer's browser does, for tests of
// the code that produces frames.
//
// It treats frames as untrusted input: it limits sizes, areas and the work of copies before it
// allocates anything.
package tilestest
