package shell

import "testing"

func TestNoFailureOnWindowsBecomesASuccess(t *testing.T) {
	for code, want := range map[uint32]int{0: 0, 7: 7, 255: 255, 256: 254, 3010: 254, 0x80070000: 254, 0xFFFFFFFF: 254, controlCExit: 130} {
		if exit, note := windowsExit(code); exit.Code != want || (note != "") != (want == overflowExit) {
			t.Errorf("%#x: %+v, %q", code, exit, note)
		}
	}
}
