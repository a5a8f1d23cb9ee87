package keys

import "testing"

func TestPhysicalKeysHaveTheirLinuxNumbers(t *testing.T) {
	// The numbers are from linux/input-event-codes.h, which leaves out 84.
	for code, number := range map[string]Keycode{
		"Escape": 1, "NumpadDecimal": 83, "Lang5": 85, "IntlBackslash": 86, "F11": 87, "IntlRo": 89, "NonConvert": 94,
		"AltRight": 100, "Delete": 111, "NumpadEqual": 117, "Pause": 119, "ContextMenu": 127, "F24": 194,
	} {
		if got, _ := physicalKeycode(code); got != number+8 {
			t.Errorf("%s has the keycode %d, want %d", code, got, number+8)
		}
	}
}
