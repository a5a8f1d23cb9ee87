package job

import (
	"os"
	"os/exec"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/testing/needtest"
)

func TestZonesThatTheSystemLacks(t *testing.T) {
	if os.Getenv("WITHOUT_ZONES") == "" {
		needtest.Root(t)
		const hide = `[ ! -d /usr/share/zoneinfo ] || mount -t tmpfs none /usr/share/zoneinfo; exec "$@"`
		cmd := exec.Command("unshare", "--mount", "sh", "-ec", hide, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = []string{"WITHOUT_ZONES=1", "GOROOT=" + t.TempDir(), "PATH=" + os.Getenv("PATH")}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	for name, want := range map[string]string{"Asia/Calcutta": "+0530", "Europe/Kiev": "+0200", "US/Eastern": "-0500", "Europe/Berlin": "+0100"} {
		zone, err := must(ParseSchedule(&jobv1.Schedule{Zone: name})).Zone(time.UTC)
		if err != nil {
			t.Fatal(err)
		}
		if got := time.Date(2030, 1, 1, 0, 0, 0, 0, zone).Format("-0700"); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}
