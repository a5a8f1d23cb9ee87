package codec

import (
	"errors"
	"fmt"
	"image"
	"log/slog"
	"runtime"
	"time"
)

// Codec identifies a video codec by the number that a frame's header uses for it.
type Codec uint8

// The codecs of the helper, which is the sandboxed process that encodes.
const (
	VP9 Codec = 1 // quick from the first picture on
	AV1 Codec = 2 // half the bits of VP9; its first picture takes half a second
)

func (c Codec) String() string {
	switch c {
	case VP9:
		return "VP9"
	case AV1:
		return "AV1"
	}
	return fmt.Sprintf("codec %d", uint8(c))
}

const (
	maxSide    = 8192 // pixels
	maxKbit    = 1_000_000
	maxThreads = 16
	maxRects   = 256      // changed rectangles in one command to the helper
	maxPacket  = 31 << 20 // a frame of the screen is 32 MiB at most
)

var (
	// ErrMissing means that this build or system has no helper.
	ErrMissing = errors.New("this build of warren carries no video codecs")
	// ErrGivenUp means that the helper died too often to be restarted.
	ErrGivenUp = errors.New("the video codec failed again and again")
	// ErrClosed is returned by an Encoder after Close.
	ErrClosed = errors.New("the video encoder is closed")
)

// Options configure an Encoder. Only the bit rate can be changed later.
type Options struct {
	Codec         Codec
	Width, Height int // of the pictures, 1 to 8192
	// Kbit is the target bit rate, in kbit/s. Zero means 4000.
	Kbit int
	// Threads is the number of encoder threads, at most 16. Zero means one thread plus one for each
	// million pixels, but at most four and no more than half the cores.
	Threads int
	// Patience is the timeout for encoding one picture. Zero means ten seconds plus one for each
	// million pixels, because the first AV1 picture takes seconds on a busy machine.
	Patience time.Duration
	// Log receives reports of helpers that die; nil discards them.
	Log *slog.Logger
	// ProgramDir is where the helper is unpacked if it may not run from memory. Empty is the
	// folder for temporary files.
	ProgramDir string
}

// Packet is an encoded picture.
type Packet struct {
	// Bytes is the codec's output, without a container. The caller owns it. It is empty if the
	// codec skipped the picture, and the next packet then makes up for that.
	Bytes []byte
	// Key marks a key frame, at which a decoder can begin.
	Key bool
	// Quarters is the encoded size, in quarters of the width and height. It is below four if the
	// full size would take too long. A codec that never scales reports 0, which means full size.
	Quarters int
	// Convert is how long the helper took to convert the colours.
	Convert time.Duration
	// Encode is how long the helper took to encode.
	Encode time.Duration
}

func (o *Options) checkAndSetDefaults() error {
	switch {
	case o.Codec != VP9 && o.Codec != AV1:
		return fmt.Errorf("%s is not known", o.Codec)
	case min(o.Width, o.Height) < 1 || max(o.Width, o.Height) > maxSide:
		return fmt.Errorf("a picture of %d x %d cannot be encoded, only 1 x 1 to %d x %d", o.Width, o.Height, maxSide, maxSide)
	case o.Threads < 0 || o.Threads > maxThreads:
		return fmt.Errorf("%d threads are not 0 to %d", o.Threads, maxThreads)
	case o.Kbit < 0 || o.Kbit > maxKbit:
		return fmt.Errorf("%d kbit/s are not 0 to %d", o.Kbit, maxKbit)
	}

	pixels := o.Width * o.Height
	if o.Threads == 0 {
		o.Threads = min(1+pixels/1_000_000, max(1, runtime.NumCPU()/2), 4)
	}
	if o.Kbit == 0 {
		o.Kbit = 4000
	}
	if o.Patience == 0 {
		o.Patience = 10*time.Second + time.Duration(pixels)*time.Microsecond
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return nil
}

// codedSize returns the padded size that the codec sees: even, and at least one block.
func (o *Options) codedSize() image.Point {
	return image.Pt(max(16, (o.Width+1)&^1), max(16, (o.Height+1)&^1))
}

// copyPadded copies pix, the pixels of r, into the shared picture dst, and returns the area that
// the helper must read again. size is the padded size of dst, and visible is its size without the
// padding. The padding repeats the pixels at the right and lower edges.
func copyPadded(dst []byte, size, visible image.Point, r image.Rectangle, pix []byte, stride int) image.Rectangle {
	row := size.X * 4
	for y := r.Min.Y; y < r.Max.Y; y++ {
		line := dst[y*row : (y+1)*row]
		copy(line[r.Min.X*4:r.Max.X*4], pix[(y-r.Min.Y)*stride:])
		if r.Max.X == visible.X {
			for x := visible.X; x < size.X; x++ {
				copy(line[x*4:x*4+4], line[(visible.X-1)*4:])
			}
		}
	}

	if r.Max.X == visible.X {
		r.Max.X = size.X
	}
	if r.Max.Y == visible.Y {
		last := dst[(visible.Y-1)*row:]
		for y := visible.Y; y < size.Y; y++ {
			copy(dst[y*row+r.Min.X*4:y*row+r.Max.X*4], last[r.Min.X*4:])
		}
		r.Max.Y = size.Y
	}
	return r
}
