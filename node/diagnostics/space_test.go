package diagnostics

import (
	"fmt"
	"strings"
	"testing"
)

func TestSpaceIsInPowersOfThousand(t *testing.T) {
	for free, want := range map[uint64]string{60e9: "60.0 GB are free", 50e6: "50 MB are free"} {
		if got := fmt.Sprint(spaceFinding("state", free, 1)); !strings.Contains(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
