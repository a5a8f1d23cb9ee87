package shell

import "fmt"

const (
	// overflowExit replaces the Windows exit codes that do not fit into a byte. Truncated to a
	// byte, as on Unix, 256 would mean success; and 255 already means a lost session.
	overflowExit = 254
	// controlCExit is STATUS_CONTROL_C_EXIT.
	controlCExit = 0xC000013A
)

// windowsExit converts a 32-bit Windows exit code. If the code is replaced, note is a message for
// the user with the original code.
func windowsExit(code uint32) (_ Exit, note string) {
	switch {
	case code <= 255:
		return Exit{Code: int(code)}, ""
	case code == controlCExit:
		return Exit{Code: 130, Signal: "INT"}, ""
	}
	return Exit{Code: overflowExit}, fmt.Sprintf("warren: exit code %d (0x%08X) is reported as %d\n", int32(code), code, overflowExit)
}
