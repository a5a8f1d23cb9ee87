// Package raster is the work on pixels that Windows and Wayland desktops need. It is tested on
// any system.
//
//	GDI         --> Picture.Update: what differs      <-- Scanner: where to look next
//	Wayland     --> Picture.Update
//	Duplication --> Picture.Lay: a rotated monitor's changed rectangles
//	a cursor drawn on black and on white --> Shape
//	the clipboard's CF_DIB <--> PNG
//
// It reads no clock and calls no system.
package raster
