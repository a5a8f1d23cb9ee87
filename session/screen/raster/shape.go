package raster

import "image"

// Shape recovers a cursor's pixels, as RGBA that is not premultiplied, from drawings of it on black
// and on white. A browser cannot invert the pixels below a cursor, as the I-beam does, so inverting
// pixels become black with a white outline.
func Shape(onBlack, onWhite Picture) []byte {
	all := image.Rectangle{Max: onBlack.Size}
	out := image.NewNRGBA(all)

	var inverting []image.Point
	for y := range all.Dy() {
		black := onBlack.Row(all, y)
		white := onWhite.Row(all, y)
		for x := range all.Dx() {
			b := black[4*x:]
			pixel := out.Pix[out.PixOffset(x, y):]
			switch alpha := 255 - (int(white[4*x+1]) - int(b[1])); {
			case alpha > 255:
				pixel[3] = 255
				inverting = append(inverting, image.Pt(x, y))
			case alpha > 0:
				for i := range 3 {
					pixel[i] = byte(min(int(b[2-i])*255/alpha, 255))
				}
				pixel[3] = byte(alpha)
			}
		}
	}

	for _, p := range inverting {
		for _, beside := range []image.Point{{p.X - 1, p.Y}, {p.X + 1, p.Y}, {p.X, p.Y - 1}, {p.X, p.Y + 1}} {
			if beside.In(all) && out.NRGBAAt(beside.X, beside.Y).A == 0 {
				copy(out.Pix[out.PixOffset(beside.X, beside.Y):], "\xff\xff\xff\xff")
			}
		}
	}
	return out.Pix
}
