package winpkg

import "fmt"

// CodeText formats an exit code as its documentation does: in hexadecimal if it is an HRESULT, and
// otherwise in decimal.
func CodeText(code uint32) string {
	if code > 0xffff {
		return fmt.Sprintf("exit code 0x%08X", code)
	}
	return fmt.Sprint("exit code ", code)
}
