package winpkg

import "testing"

func TestVersionsAreComparedAsNumbers(t *testing.T) {
	if CompareDotted("1.10", "1.9.9") <= 0 || CompareDotted("1.2", "1.2.0") != 0 {
		t.Error("versions are compared as text")
	}
}
