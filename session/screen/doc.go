// Package screen implements the remote desktop: the session kind "view" shows a display of the
// device, and "control" also accepts keyboard and pointer input.
//
// The device grabs the repainted areas (the damage), compresses the pixels that really changed
// (package tiles) and sends them. The technician's page paints and acknowledges each frame. Nothing
// is grabbed until it may be sent, so a frame is never older than its time in transit, and stale
// frames never queue up.
//
//	device                                               technician
//	Source --damage, pixels--> viewer --events, frames--> page
//	                     frame window <------ack---------
//	Seat  <-------------------- input <-----ScreenInput--
//
// A message on the stream is one byte for its kind, followed by its body. A frame of pixels (see
// package tiles) can be longer than a message, so it is sent in parts.
//
// The interfaces Backend, Display and Seat hide how a system shows its displays and takes input.
// Packages x11, wayland, win32 and vnc implement them.
//
// The viewer's picture equals the display pixel by pixel once the display stops changing. On a
// saturated link, queueing delay stays within a tenth of a second. A viewer that reads or
// acknowledges nothing costs a bounded amount of memory, and delays nobody else. When a session
// ends, its keys and buttons are released.
//
// A region that changes constantly and needs too much bandwidth is sent as video (packages video
// and codec) until it stops changing, and is then sent again without loss. If the codecs are
// missing or fail, everything stays lossless.
//
// A recording receives the frames and the pointer's position. From time to time it also receives
// the whole picture, from which a replay can begin.
package screen
