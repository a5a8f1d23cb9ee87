package tiles

// The limits on pictures and frames.
const (
	// MaxSide limits a picture's width and height, in pixels. It is well above 8K.
	MaxSide = 16384
	// MaxPixels limits a picture's area to two 8K screens.
	MaxPixels = 2 * 7680 * 4320
	// MaxFrame bounds a frame's bytes.
	MaxFrame = 32 << 20
	// MaxRaw limits the decompressed size of a frame's pixels, in bytes.
	MaxRaw = 32 << 20
)
