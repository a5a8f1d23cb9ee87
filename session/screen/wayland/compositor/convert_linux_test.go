package compositor

import (
	"image"
	"testing"
)

// Graphics cards give these formats and upside-down frames. The software renderer of the tests with
// sway gives neither, so the pixels here follow the definitions in drm_fourcc.h.
func TestFramesOfGraphicsCardsBecomeBGRx(t *testing.T) {
	for format, orange := range map[pixelFormat][]byte{
		xrgb8888:    {0x00, 0x80, 0xff, 0xff},
		xbgr8888:    {0xff, 0x80, 0x00, 0xff},
		rgb888:      {0x00, 0x80, 0xff},
		bgr888:      {0xff, 0x80, 0x00},
		xrgb2101010: {0x00, 0x00, 0xf8, 0x3f},
		xbgr2101010: {0xff, 0x03, 0x08, 0x00},
	} {
		const stride = 8
		frame := rawFrame{bufferLayout: bufferLayout{format, image.Pt(1, 2), stride}, pixels: make([]byte, 2*stride), upsideDown: true}
		var c converter
		c.convertFrame(frame)
		copy(frame.pixels, orange)
		p := c.convertFrame(frame)
		if top, bottom := [3]byte(p.Pix), [3]byte(p.Pix[p.Stride:]); top != [3]byte{} || bottom != [3]byte{0x00, 0x80, 0xff} {
			t.Errorf("format %#x gives %x above %x", uint32(format), top, bottom)
		}
	}
}
