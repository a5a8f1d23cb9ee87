package platform

import (
	"strings"
	"testing"

	"warren/node/fault"
)

func TestOnlyLinuxIsControllerOrGateway(t *testing.T) {
	t.Parallel()
	for role, refused := range map[string]bool{"controller": true, "gateway": true, "device": false, "technician": false} {
		for system, name := range map[string]string{"windows": "Windows", "darwin": "macOS"} {
			err := SystemMayBe(system, "desk", role)
			if (err != nil) != refused || refused && (!strings.HasPrefix(err.Error(), "desk runs "+name+", so it cannot be a "+role) || fault.Of(err).Hint == "") {
				t.Errorf("%s on %s: %v", role, name, err)
			}
		}
		for _, system := range []string{"linux", ""} {
			if err := SystemMayBe(system, "desk", role); err != nil {
				t.Errorf("%s on %q: %v", role, system, err)
			}
		}
	}
}
