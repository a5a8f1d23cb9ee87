package main

import (
	"fmt"
	"io"

	"rsc.io/qr"

	"warren/node/fault"
)

// qrMargin is the quiet zone around a code, in modules.
const qrMargin = 2

// printQR draws text with half blocks: dark modules on a light quiet zone,
// whatever the terminal's colours.
func printQR(w io.Writer, text string) error {
	code, err := qr.Encode(text, qr.L)
	if err != nil {
		return fault.New(fault.Invalid, "the link does not fit a QR code: %w", err)
	}
	dark := func(x, y int) bool {
		isInside := x >= 0 && y >= 0 && x < code.Size && y < code.Size
		return isInside && code.Black(x, y)
	}
	for y := -qrMargin; y < code.Size+qrMargin; y += 2 {
		line := "\x1b[30;47m"
		for x := -qrMargin; x < code.Size+qrMargin; x++ {
			switch {
			case dark(x, y) && dark(x, y+1):
				line += "█"
			case dark(x, y):
				line += "▀"
			case dark(x, y+1):
				line += "▄"
			default:
				line += " "
			}
		}
		if _, err := io.WriteString(w, line+"\x1b[0m\n"); err != nil {
			return err
		}
	}
	if needed, have := code.Size+2*qrMargin, columns(w); have > 0 && have < needed {
		_, err = fmt.Fprintf(w, "This code needs %d columns. To scan it, widen the window or zoom out.\n", needed)
	}
	return err
}
