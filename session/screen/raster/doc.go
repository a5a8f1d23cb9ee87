// Package raster compares, rotates and converts pixels for the Windows and Wayland backends. It is
// portable, so it is tested on every system.
//
//	GDI         --> Picture.Update: what differs      <-- Scanner: where to look next
//	Wayland     --> Picture.Update
//	Duplication --> Picture.Lay: a rotated monitor's changed rectangles
//	a cursor drawn on black and on white --> Shape
//	the clipboard's CF_DIB <--> PNG
//
// It reads no clock and makes no system calls.
package raster
