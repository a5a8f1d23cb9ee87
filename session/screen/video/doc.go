// Package video decides which region of a remote desktop's picture is sent as video, and when the
// region returns to lossless tiles.
//
//	repainted areas --> recent paints per cell --> motion --\
//	bytes of tiles  --> their cost -------------------------> Choice: region,
//	the link's rate, and unsent damage ---------------------/  codec, rate, reason
//
// Lossless tiles are faster and exact, so they are the default. Video is used for a region that
// moves constantly if its tiles cost too much: most of the link's capacity, or more than a fixed
// limit. Scrolling text moves too, but costs little, so it stays lossless. When the region has been
// still for a moment, it is sent again without loss.
//
// A part moves if it changed in six of the last ten tenths of a second. It becomes
// video when its tiles lag for half a second, cost over 12 Mbit/s, or take over 60 %
// of the viewer's limit, and returns to tiles after 0.4 s of rest. The link's speed
// counts only while tiles lag, since light traffic does not measure it.
//
// A Chooser reads no clock and does no I/O. It serves one picture of one viewer, from one
// goroutine, and needs a few bytes for each 64 x 64 pixels.
package video
