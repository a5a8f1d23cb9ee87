package winsys

import (
	"unicode/utf16"

	"golang.org/x/sys/windows"
)

// FromANSI converts text to UTF-8 from the machine's code page for graphical programs, CP_ACP.
func FromANSI(b []byte) []byte { return fromCodePage(0, b) }

// FromOEM converts text to UTF-8 from the machine's code page for consoles, CP_OEMCP.
func FromOEM(b []byte) []byte { return fromCodePage(1, b) }

// fromCodePage converts b to UTF-8. If the conversion fails, it returns b unchanged.
func fromCodePage(page uint32, b []byte) []byte {
	if len(b) == 0 {
		return b
	}

	units := make([]uint16, len(b))
	n, err := windows.MultiByteToWideChar(page, 0, &b[0], int32(len(b)), &units[0], int32(len(units)))
	if err != nil {
		return b
	}
	return []byte(string(utf16.Decode(units[:n])))
}
